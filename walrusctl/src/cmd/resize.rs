//! `walrusctl cluster resize`: removes the nodes from an id on.
//!
//! The cluster plans one removal at a time. What only shows when they are taken together is judged
//! here, so that the command also works before an upgrade, with nodes of a released version.

use serde::Serialize;
use walrus_admin_api::{
    ApiError, Code, Kind,
    definition::Definition,
    finding::count,
    node::{Node, NodeList, NodeState},
    operation::{Operation, OperationList, OperationState},
    plan::{Danger, Plan, Wanted},
    preview::Preview,
    topic::listed,
};
use walrus_admin_client::Client;
use walrus_types::{NodeId, OperationId};

use super::operation;
use crate::{
    cli::Resize,
    consent::{Proposal, show_unchanged},
    failure::{Exit, Failure},
    follow::Deadline,
    journal::Journal,
    out::Console,
};

/// The plan and the result of the command.
#[derive(Debug, Serialize)]
struct Resizing {
    size: u16,
    staying: Vec<NodeId>,
    /// In the order of their removals.
    leaving: Vec<NodeId>,
    /// The removals that were started or followed.
    operations: Vec<OperationId>,
}

impl Kind for Resizing {
    const KIND: &'static str = "Resize";
}

/// # Errors
/// A node that would leave is not named, the plan is refused, or a removal has not ended well.
pub(super) async fn run(args: Resize, client: &Client, console: &Console) -> Result<(), Failure> {
    let size = args.size;
    let nodes: NodeList = client.get("/v1/nodes").await?;
    let members = nodes.items.iter().filter(|node| node.state != NodeState::Removed);
    let (staying, mut leaving): (Vec<&Node>, Vec<&Node>) =
        members.partition(|node| node.node.0 < i32::from(size));
    // Nodes that are down go first, because the quorum may need the votes of the others for that.
    leaving.sort_by_key(|node| node.state.serves());
    let resizing =
        Resizing { size, staying: ids(&staying), leaving: ids(&leaving), operations: Vec::new() };
    if leaving.is_empty() {
        // This is no error, because the change that follows may be the one that repairs the cluster.
        if staying.iter().any(|node| node.stale_ms.is_some()) {
            console
                .note("warning: the node has no metadata quorum, so its list of nodes may be old");
        }
        let text = format!("nothing to do: no node has an ID of {size} or more\n");
        return show_unchanged(console, &resizing, &text);
    }
    check_named(&resizing, &args.remove)?;

    // The endpoint may be a node that leaves, so the others are looked up while it still responds.
    let client = &client.with_registered().await;
    let preview = preview(client, &staying, &leaving).await?;
    let proposal = Proposal::new(&args.consent, Journal::Operation, preview).document(&resizing);
    let send = async || remove_all(client, console, &args, &resizing.leaving).await;
    let Some(operations) = proposal.carry_out(console, send).await? else { return Ok(()) };

    let text = match operations.last() {
        Some(last) if last.state == OperationState::Running => operation::begun(last),
        _ => format!(
            "removed {}; the cluster has {}\n",
            names(&resizing.leaving),
            names(&resizing.staying)
        ),
    };
    let operations = operations.iter().map(|operation| operation.id).collect();
    console.show(&Resizing { operations, ..resizing }, |_| text)
}

fn ids(nodes: &[&Node]) -> Vec<NodeId> {
    nodes.iter().map(|node| node.node).collect()
}

fn names(nodes: &[NodeId]) -> String {
    nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

/// A wrong number alone must never remove a node.
fn check_named(resizing: &Resizing, named: &[NodeId]) -> Result<(), Failure> {
    let Resizing { size, leaving, .. } = resizing;
    let unnamed: Vec<NodeId> = leaving.iter().copied().filter(|id| !named.contains(id)).collect();
    if unnamed.is_empty() {
        return Ok(());
    }
    let why = format!(
        "a size of {size} would remove {} for good, and --remove does not name {}",
        names(leaving),
        names(&unnamed)
    );
    let all: Vec<String> = leaving.iter().map(|id| id.0.to_string()).collect();
    let next = format!("keep the present size, or name them all: --remove {}", all.join(","));
    Err(Failure::new(Exit::Refused, "nothing was changed", why).next(next))
}

/// The plan of all removals together.
async fn preview(
    client: &Client,
    staying: &[&Node],
    leaving: &[&Node],
) -> Result<Preview, Failure> {
    let definition: Definition = client.get("/v1/definition").await?;
    let mut preview = Preview::empty(Danger::Severe)
        .unknown("whether the nodes that stay have room for the copies");
    preview.refusals = reasons_against_staying(staying, &definition);
    let removals = removals(client).await?;
    let has_down = leaving.iter().any(|node| !node.state.serves());
    for node in leaving {
        let id = node.node;
        preview.changes.push(format!("remove {id} for good"));
        if let Some(operation) = running_removal(&removals, id) {
            preview
                .effects
                .push(format!("{id}: operation {} is removing it already", operation.id));
            continue;
        }
        let Plan { impact, refusals, .. } =
            client.send("/v1/plans", &Wanted::Remove { node: id }).await?;
        preview.effects.push(format!(
            "{id}: {} to move, and at least {} ({} bytes) to copy",
            count(impact.leases_move, "partition leader"),
            count(impact.segments_copy, "sealed segment"),
            impact.bytes_copy
        ));
        // When the turn of a running node comes, those that are down have left the quorum.
        let is_past = |code| code == Code::Quorum && has_down && node.state.serves();
        preview.refusals.extend(refusals.into_iter().filter(|refusal| !is_past(refusal.code)));
    }
    if (1..3).contains(&staying.len()) {
        let left = count(staying.len(), "node");
        preview.warnings.push(format!("with {left} the metadata quorum tolerates no failure"));
    }
    Ok(preview)
}

/// Why these nodes cannot be the whole cluster.
fn reasons_against_staying(staying: &[&Node], definition: &Definition) -> Vec<ApiError> {
    let mut reasons = Vec::new();
    for node in staying.iter().filter(|node| !node.state.serves()) {
        let what = format!("{} is to stay, and is down", node.node);
        reasons.push(ApiError::new(Code::Quorum, what).hint("start it first: walrusctl node list"));
    }
    let usable = staying.iter().filter(|node| !node.drains).count();
    if usable == 0 {
        let error = ApiError::new(Code::LastNode, "no active node would be left");
        return vec![error.hint("choose a greater size: walrusctl node list")];
    }
    let mut short = Vec::new();
    for (name, topic) in &definition.topics {
        if let Some(factor) = topic.replication_factor
            && usize::from(factor.unsigned_abs()) > usable
        {
            short.push(format!("{name} ({factor})"));
        }
    }
    if !short.is_empty() {
        let what = format!(
            "{} would be left, fewer than the replication factor of {}",
            count(usable, "active node"),
            listed(short.into_iter(), "")
        );
        reasons.push(ApiError::new(Code::Needed, what).hint(format!(
            "keep more nodes, or first: walrusctl topic replication-factor TOPIC --to {usable}"
        )));
    }
    reasons
}

/// The removals that the cluster remembers.
async fn removals(client: &Client) -> Result<Vec<Operation>, Failure> {
    let mut list: OperationList = client.get("/v1/operations").await?;
    list.items.retain(|operation| operation.verb == "remove");
    Ok(list.items)
}

fn running_removal(removals: &[Operation], node: NodeId) -> Option<&Operation> {
    let subject = node.to_string();
    removals.iter().find(|known| known.subject == subject && known.state == OperationState::Running)
}

/// Removes one node after the other, and returns the operations.
async fn remove_all(
    client: &Client,
    console: &Console,
    args: &Resize,
    leaving: &[NodeId],
) -> Result<Vec<Operation>, Failure> {
    let until = Deadline::after(args.follow.timeout);
    let mut operations = Vec::new();
    for (done, &node) in leaving.iter().enumerate() {
        console.note(format_args!("removing {node} ({} of {})", done + 1, leaving.len()));
        let waits = args.follow.wait || done + 1 < leaving.len();
        let removal = async {
            let begun = begin(client, console, args, node, until).await?;
            if waits { operation::wait(client, console, begun.id, until).await } else { Ok(begun) }
        };
        match removal.await {
            Ok(operation) => operations.push(operation),
            Err(mut failure) => {
                let left = names(&leaving[done..]);
                failure.message += &format!("; repeat the command to finish the removal of {left}");
                return Err(failure);
            }
        }
    }
    Ok(operations)
}

/// Starts the removal of a node, or finds the one that an earlier attempt has started.
async fn begin(
    client: &Client,
    console: &Console,
    args: &Resize,
    node: NodeId,
    until: Deadline,
) -> Result<Operation, Failure> {
    let wanted = Wanted::Remove { node };
    let failure = match operation::start(client, console, &wanted, &args.consent, until).await {
        Ok(Some(operation)) => return Ok(operation),
        Ok(None) => {
            let error = ApiError::new(Code::Busy, format!("another operation is changing {node}"));
            error.hint("walrusctl op list").into()
        }
        Err(failure) => failure,
    };
    // The earlier removal may have ended since the plan, and then the cluster has nothing to do.
    let subject = node.to_string();
    let of_node = removals(client).await?.into_iter().filter(|known| known.subject == subject);
    let Some(last) = of_node.max_by_key(|operation| operation.id) else { return Err(failure) };
    let nodes: NodeList = client.get("/v1/nodes").await?;
    let is_removed =
        nodes.items.iter().any(|known| known.node == node && known.state == NodeState::Removed);
    if is_removed || last.state == OperationState::Running { Ok(last) } else { Err(failure) }
}
