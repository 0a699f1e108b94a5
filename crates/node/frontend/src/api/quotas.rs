//! DescribeClientQuotas and AlterClientQuotas, versions 0 and 1, for `kafka-configs`.

use std::collections::BTreeSet;

use walrus_metadata::{Command, Reply as Answer};
use walrus_quotas::{Entity, Kind, Name, QuotaRefusal, SetQuotas};
use walrus_wire::kafka_protocol::{
    messages::{
        AlterClientQuotasRequest, AlterClientQuotasResponse, DescribeClientQuotasRequest,
        DescribeClientQuotasResponse, alter_client_quotas_request as asked,
        alter_client_quotas_response as altered,
        describe_client_quotas_request::ComponentData,
        describe_client_quotas_response::{EntityData, EntryData, ValueData},
    },
    protocol::StrBytes,
};

use crate::{Frontend, api::Head, codes::Refusal, net::replies::Reply};

/// How a filter matches the name of an entity.
const EXACT: i8 = 0;
const DEFAULT: i8 = 1;
const ANY: i8 = 2;

/// Returns the entities that match the filter, with their quotas.
pub(super) fn describe(
    frontend: &Frontend,
    head: &Head,
    request: &DescribeClientQuotasRequest,
) -> Reply {
    let response = DescribeClientQuotasResponse::default().with_error_message(None);
    if let Err(why) = check_filter(&request.components) {
        return head.ready(
            &response
                .with_error_code(why.code.code())
                .with_error_message(why.words())
                .with_entries(None),
        );
    }
    let metadata = frontend.broker.metadata();
    let entries = metadata.quotas().iter().filter(|(entity, _)| matches(request, entity)).map(
        |(entity, rates)| {
            let parts = entity.parts().map(|(kind, name)| {
                let name = if let Name::Named(name) = name {
                    Some(StrBytes::from_string(name.clone()))
                } else {
                    None
                };
                EntityData::default()
                    .with_entity_type(StrBytes::from_static_str(kind))
                    .with_entity_name(name)
            });
            let values = rates.iter().map(|(kind, rate)| {
                ValueData::default()
                    .with_key(StrBytes::from_static_str(kind.name()))
                    .with_value(rate.get())
            });
            EntryData::default().with_entity(parts.collect()).with_values(values.collect())
        },
    );
    head.ready(&response.with_entries(Some(entries.collect())))
}

fn check_filter(components: &[ComponentData]) -> Result<(), Refusal> {
    let mut seen = Entity::default();
    for component in components {
        if seen.part_mut(&component.entity_type)?.replace(Name::Default).is_some() {
            return Err(QuotaRefusal::Twice.into());
        }
        if !(EXACT..=ANY).contains(&component.match_type)
            || (component.match_type == EXACT) != component._match.is_some()
        {
            return Err(Refusal::invalid(
                "a filter has a name exactly if its match type is 0; the others are 1 and 2",
            ));
        }
    }
    if seen.ip.is_some() && components.len() > 1 {
        Err(QuotaRefusal::Entity.into())
    } else {
        Ok(())
    }
}

fn matches(request: &DescribeClientQuotasRequest, entity: &Entity) -> bool {
    let passes = |filter: &ComponentData| {
        entity.parts().filter(|(kind, _)| *kind == filter.entity_type.as_str()).any(|(_, name)| {
            match name {
                _ if filter.match_type == ANY => true,
                Name::Default => filter.match_type == DEFAULT,
                Name::Named(name) => filter._match.as_deref() == Some(name),
            }
        })
    };
    request.components.iter().all(passes)
        && (!request.strict || entity.parts().count() == request.components.len())
}

/// Sets and removes quotas. Each entity gets a result of its own.
pub(super) async fn alter(
    frontend: &Frontend,
    head: &Head,
    request: &AlterClientQuotasRequest,
) -> Reply {
    let mut seen = BTreeSet::new();
    let mut entries = Vec::with_capacity(request.entries.len());
    for entry in &request.entries {
        let done = async {
            head.access.cluster()?;
            let set = change(entry)?;
            if !seen.insert(set.entity.clone()) {
                return Err(QuotaRefusal::Twice.into());
            }
            if request.validate_only {
                return Ok(());
            }
            match frontend.broker.raft.propose(&Command::SetQuotas(vec![set])).await? {
                Answer::QuotasSet(results) => Ok(results.into_iter().collect::<Result<(), _>>()?),
                other => Err(Refusal::unexpected(&other)),
            }
        };
        let refusal = done.await.err();
        let parts = entry.entity.iter().map(|part| {
            altered::EntityData::default()
                .with_entity_type(part.entity_type.clone())
                .with_entity_name(part.entity_name.clone())
        });
        let result = altered::EntryData::default().with_entity(parts.collect());
        let code = refusal.as_ref().map_or(0, |why| why.code.code());
        entries.push(
            result.with_error_code(code).with_error_message(refusal.and_then(|why| why.words())),
        );
    }
    head.ready(&AlterClientQuotasResponse::default().with_entries(entries))
}

fn change(entry: &asked::EntryData) -> Result<SetQuotas, QuotaRefusal> {
    let mut set = SetQuotas { entity: Entity::default(), changes: Vec::new() };
    for part in &entry.entity {
        let name = part.entity_name.as_deref().map_or(Name::Default, |name| {
            // An address has one spelling here, whichever the request has.
            let address = if *part.entity_type == *"ip" {
                name.parse::<std::net::IpAddr>().ok()
            } else {
                None
            };
            Name::Named(address.map_or_else(|| name.to_owned(), |ip| ip.to_canonical().to_string()))
        });
        if set.entity.part_mut(&part.entity_type)?.replace(name).is_some() {
            return Err(QuotaRefusal::Twice);
        }
    }
    for op in &entry.ops {
        set.changes.push((Kind::named(&op.key)?, (!op.remove).then(|| op.value.into())));
    }
    set.check().map(|()| set)
}
