//! Responds to the requests that plan or make a change. They go through the commands, the plans and
//! the confirmations of the terminal.

use std::{
    io::{self, Seek as _},
    time::Instant,
};

use hyper::StatusCode;
use maud::Markup;
use walrus_admin_api::{ApiError, Code, plan::Danger, preview::Preview};

use super::{
    address::Address,
    html::{self, Frame, forms},
    http::{Body, Request, Response},
    views::PATIENCE,
    visitor::Visitor,
};
use crate::{
    app::{
        App,
        command::{self, Goal},
        dialog::{Confirmation, MenuItem},
        guard::Refused,
    },
    draft::{Draft, Editable},
    place::{Link, Place},
    screen::Screen,
    source::{
        Detail,
        change::{ChangeRequest, ChangeResponse, Proposal, Task},
    },
};

/// One request of a visitor, on the way from a page and back to it.
struct Step<'a> {
    visitor: &'a Visitor,
    app: App,
    back: Address,
}

impl<'a> Step<'a> {
    fn new(request: &Request, visitor: &'a Visitor) -> Self {
        let back = Address::back(request.fields.text("back"));
        let mut app = visitor.present(Instant::now() + PATIENCE);
        app.places = vec![back.link.place.clone()];
        Self { visitor, app, back }
    }

    fn page(&self, status: StatusCode, body: &Markup) -> Response {
        Response::html(status, html::page(&Frame::still(&self.app, &self.back, self.visitor), body))
    }

    fn refused(&self, why: &ApiError) -> Response {
        self.page(status(why), &forms::refused(why, &self.back))
    }

    /// Sends a request to the cluster, if the lock allows changes.
    fn send(&self, request: ChangeRequest) -> ChangeResponse {
        let Some(access) = &self.visitor.hub.access else {
            return request.failed(ApiError::new(Code::Refused, "a recording cannot be changed"));
        };
        match self.app.permit() {
            Ok(_spent_on_this) => access.act(request, self.app.model.admin_endpoints()),
            Err(Refused::ReadOnly) => {
                let why = ApiError::new(Code::Refused, "the console is read-only");
                request.failed(why.hint("the button at the top unlocks it for 10 minutes"))
            }
            Err(why) => request.failed(ApiError::new(Code::Refused, why.to_string())),
        }
    }

    /// Shows a plan with its confirmation. `draft` is the text that it comes from.
    fn confirm(
        &self,
        proposal: &Proposal,
        draft: Option<&Draft>,
        mistake: Option<&str>,
    ) -> Response {
        let may_go = proposal.preview.refusals.is_empty() && proposal.request.is_some();
        let id = may_go.then(|| self.visitor.keep(proposal.clone()));
        let plan = forms::Plan { proposal, id, is_typed: self.is_typed(proposal), mistake, draft };
        let status = if mistake.is_some() { StatusCode::BAD_REQUEST } else { StatusCode::OK };
        self.page(status, &forms::plan(&plan, &self.back))
    }

    fn is_typed(&self, proposal: &Proposal) -> bool {
        Confirmation::of(proposal.preview.danger, self.app.target.is_production)
            == Confirmation::Type
    }

    fn ask(&self, request: ChangeRequest, draft: Option<&Draft>) -> Response {
        let journal = || Address::of(Place::Screen(Screen::Events));
        let done =
            |what: &str| self.page(StatusCode::OK, &forms::done(what, &self.back, &journal()));
        let responded = match self.send(request) {
            ChangeResponse::Planned(plan) => {
                plan.map(|plan| self.confirm(&(*plan).into(), None, None))
            }
            ChangeResponse::Proposed(_, plan) => plan.map(|plan| self.confirm(&plan, draft, None)),
            ChangeResponse::Described(draft) => draft
                .map(|draft| self.page(StatusCode::OK, &forms::editor(&draft, &[], &self.back))),
            ChangeResponse::Begun(operation) => operation.map(|operation| {
                Response::redirect(Address::of(Link::row(
                    Screen::Operations,
                    operation.id.to_string(),
                )))
            }),
            ChangeResponse::Stopped(run) => {
                run.map(|run| done(&format!("run {} is stopping", run.run)))
            }
            ChangeResponse::Done(what) => {
                self.visitor.hub.refresh();
                what.map(|what| done(&what))
            }
        };
        responded.unwrap_or_else(|why| match draft {
            Some(draft) => {
                self.page(status(&why), &forms::editor(draft, &[why.to_string()], &self.back))
            }
            None => self.refused(&why),
        })
    }
}

fn status(why: &ApiError) -> StatusCode {
    StatusCode::from_u16(why.code.status()).unwrap_or(StatusCode::CONFLICT)
}

/// Shows the plan of a command, or the form for one that is not complete.
pub(super) fn plan(request: &Request, visitor: &Visitor) -> Response {
    let mut step = Step::new(request, visitor);
    let typed = request.fields.text("command");
    if typed.starts_with("stop ") {
        visitor.hub.fill(&mut step.app, &[Detail::Playbooks], Instant::now() + PATIENCE);
    }
    // The beginning that a button offers may be a whole command by chance, like `config KEY=`.
    let is_beginning = request.fields.given("begin").is_some();
    let item = match command::goal(&step.app.model, &[], typed).filter(|_| !is_beginning) {
        Some(Goal::Do(item)) => item,
        Some(Goal::Open(link)) => return Response::redirect(Address::of(link)),
        _ if typed.starts_with("bundle") => {
            return step.page(StatusCode::OK, &forms::bundle(&step.back));
        }
        _ => return step.page(StatusCode::OK, &forms::command(typed, is_beginning, &step.back)),
    };
    let local = |verb, subject: String, command: String, request| Proposal {
        verb,
        subject,
        preview: Preview::new(Danger::Low, item.name()),
        impact: None,
        command,
        request: Some(request),
    };
    let proposal = match &item {
        MenuItem::Plan(wanted) => return step.ask(ChangeRequest::Plan(wanted.clone()), None),
        MenuItem::Task(task) => return step.ask(ChangeRequest::Propose(task.clone()), None),
        MenuItem::Edit(editable) => {
            return step.ask(ChangeRequest::Describe(editable.clone()), None);
        }
        MenuItem::Type(start) => {
            return step.page(StatusCode::OK, &forms::command(start, true, &step.back));
        }
        MenuItem::Cancel { id, what } => local(
            "cancel",
            what.clone(),
            format!("walrusctl op cancel {id}"),
            ChangeRequest::Cancel(*id),
        ),
        MenuItem::Stop { run, name } => local(
            "stop",
            name.clone(),
            format!("walrusctl playbook stop {run}"),
            ChangeRequest::Stop(*run),
        ),
    };
    step.confirm(&proposal, None, None)
}

/// Shows the plan of an edited text, or the text again with its mistakes.
pub(super) fn edit(request: &Request, visitor: &Visitor) -> Response {
    let step = Step::new(request, visitor);
    let Some(of) = Editable::parse(request.fields.text("of")) else {
        return step
            .refused(&ApiError::new(Code::BadRequest, "the form does not say what it edits"));
    };
    // Browsers send line ends as CRLF.
    let field = |name| request.fields.text(name).replace("\r\n", "\n");
    let draft = Draft { of, original: field("original"), text: field("text") };
    let again = |status, mistakes: &[String]| {
        step.page(status, &forms::editor(&draft, mistakes, &step.back))
    };
    match draft.edits() {
        _ if request.fields.given("again").is_some() => again(StatusCode::OK, &[]),
        Ok(edits) if edits.is_empty() => {
            again(StatusCode::OK, &["the text changes nothing".to_owned()])
        }
        Ok(edits) => step.ask(ChangeRequest::Propose(Task::Edit(edits)), Some(&draft)),
        Err(mistakes) => again(StatusCode::BAD_REQUEST, &mistakes),
    }
}

/// Carries out a plan that was shown.
pub(super) fn run(request: &Request, visitor: &Visitor) -> Response {
    let step = Step::new(request, visitor);
    let proposal = visitor.take(request.fields.text("plan"));
    let Some((mut change, proposal)) =
        proposal.and_then(|plan| Some((plan.request.clone()?, plan)))
    else {
        let why = ApiError::new(Code::Expired, "this plan was carried out already, or has expired");
        return step.refused(&why.hint("the journal shows what was changed"));
    };
    if step.is_typed(&proposal) {
        let typed = request.fields.text("confirm").trim();
        if typed != proposal.subject {
            return step.confirm(
                &proposal,
                None,
                Some("The name does not match, so nothing was changed."),
            );
        }
        if let ChangeRequest::Run { confirm, .. } = &mut change {
            *confirm = Some(typed.to_owned());
        }
    }
    step.ask(change, None)
}

/// Unlocks the console of a production cluster, or locks it.
pub(super) fn lock(request: &Request, visitor: &Visitor) -> Response {
    match request.fields.given("unlock") {
        Some(_) => visitor.guard.lock().unlock(visitor.hub.clock()),
        None => visitor.guard.lock().shut(),
    }
    Response::redirect(Address::back(request.fields.text("back")))
}

/// Responds with a bundle as a download.
pub(super) fn bundle(request: &Request, visitor: &Visitor) -> Response {
    let step = Step::new(request, visitor);
    let written = || {
        let access =
            visitor.hub.access.as_ref().ok_or_else(|| io::Error::other("this is a recording"))?;
        let _only_one =
            visitor.bundling.try_lock().ok_or_else(|| io::Error::other("one is being written"))?;
        let mut file = tempfile::tempfile()?;
        access.bundle(&file, step.app.model.admin_endpoints()).map_err(io::Error::other)?;
        file.rewind().map(|()| file)
    };
    match written() {
        Ok(file) => {
            let headers = vec![("content-type", "application/gzip".to_owned())];
            let name = "attachment; filename=walrus-bundle.tar.gz".to_owned();
            Response { status: StatusCode::OK, headers, body: Body::File(file) }
                .with("content-disposition", name)
        }
        Err(why) => {
            step.refused(&ApiError::new(Code::Refused, format!("no bundle was written: {why}")))
        }
    }
}
