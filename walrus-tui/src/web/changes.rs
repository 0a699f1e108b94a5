//! Responds to the requests that plan or make a change. They go through the commands, the plans and
//! the confirmations of the terminal.

use std::{
    io::{self, Seek as _},
    time::Instant,
};

use hyper::StatusCode;
use maud::Html;
use walrus_admin_api::{ApiError, Code};
use walrusctl::actions::{self, FieldKind, Values};

use super::{
    address::Address,
    html::{self, Frame, fields, forms},
    http::{Body, Request, Response},
    pages::{FINDER_PATIENCE, PATIENCE},
    selection::{self, SelectionError},
    visitor::Visitor,
};
use crate::{
    app::{
        App,
        command::{self, Goal},
        dialog::{Confirmation, Origin, mistake_of},
        guard::Refused,
        menu::{FROM_SELECTION, MenuItem, Start},
    },
    draft::{Draft, Editable},
    form::Form,
    input::keymap::Action,
    place::{Link, Location},
    screen::Screen,
    screens::status::cluster_name,
    source::change::{ChangeRequest, ChangeResponse, Job, Outcome, Proposal},
    words,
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

    fn page(&self, status: StatusCode, body: &Html) -> Response {
        Response::html(status, html::page(&Frame::still(&self.app, &self.back, self.visitor), body))
    }

    fn refused(&self, why: &ApiError) -> Response {
        self.page(status(why), &forms::refused(why, &self.back))
    }

    /// Sends a request to the cluster, if the lock allows changes.
    fn send(&self, request: ChangeRequest) -> ChangeResponse {
        let Some(access) = &self.visitor.access else {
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

    /// Shows a plan with its confirmation.
    fn confirm(&self, proposal: &Proposal, origin: &Origin, mistake: Option<&str>) -> Response {
        let may_go = proposal.preview.refusals.is_empty() && proposal.work.is_some();
        let id = may_go.then(|| self.visitor.keep(proposal.clone()));
        let plan = forms::PendingPlan {
            proposal,
            id,
            is_typed: self.is_typed(proposal),
            mistake,
            origin,
            cluster: cluster_name(&self.app),
        };
        let status = if mistake.is_some() { StatusCode::BAD_REQUEST } else { StatusCode::OK };
        self.page(status, &forms::plan(&plan, &self.back))
    }

    fn form(&mut self, form: &Form, status: StatusCode) -> Response {
        // The form is of use without its choices too, so it does not wait long for them.
        let details = self.app.kind().finder_details();
        self.visitor.fill(&mut self.app, details, Instant::now() + FINDER_PATIENCE);
        self.page(status, &fields::form(&self.app.model, form, &self.back))
    }

    fn start(&mut self, item: MenuItem) -> Response {
        match self.app.kind().adapt(item).map_or_else(Start::Refuse, MenuItem::start) {
            Start::Plan(job) => self.propose(job, Origin::Command),
            Start::Fill(form) => self.form(&form, StatusCode::OK),
            Start::Refuse(why) => self.refused(&ApiError::new(Code::Refused, why)),
            Start::Describe(editable) => self.respond(self.send(ChangeRequest::Describe(editable))),
        }
    }

    /// Shows the plan, or else what the user has entered together with the reason.
    fn propose(&mut self, job: Job, origin: Origin) -> Response {
        let why = match self.send(self.app.request_for_plan(job)) {
            ChangeResponse::Proposed(_, Ok(plan)) => match plan.preview.refusals.first() {
                Some(why) if matches!(origin, Origin::Form(_)) => why.clone(),
                _ => return self.confirm(&plan, &origin, None),
            },
            ChangeResponse::Proposed(_, Err(why)) => why,
            other => return self.respond(other),
        };
        match origin {
            Origin::Command => self.refused(&why),
            Origin::Form(mut form) => {
                form.reject(mistake_of(&why));
                self.form(&form, status(&why))
            }
            Origin::Yaml(draft) => {
                self.page(status(&why), &forms::editor(&draft, &[why.to_string()], &self.back))
            }
        }
    }

    fn is_typed(&self, proposal: &Proposal) -> bool {
        Confirmation::of(proposal.preview.danger, self.app.target.is_production)
            == Confirmation::Type
    }

    fn respond(&self, response: ChangeResponse) -> Response {
        match response {
            ChangeResponse::Proposed(_, Ok(plan)) => self.confirm(&plan, &Origin::Command, None),
            ChangeResponse::Described(Ok(draft)) => {
                self.page(StatusCode::OK, &forms::editor(&draft, &[], &self.back))
            }
            ChangeResponse::Done(Ok(Outcome { operation: Some(id), .. })) => {
                Response::redirect(Address::of(Link::row(Screen::Operations, id.to_string())))
            }
            ChangeResponse::Done(Ok(outcome)) => {
                let journal = Location::Screen(Screen::Events);
                let journal = self.app.kind().shows(&journal).then(|| Address::of(journal));
                self.page(StatusCode::OK, &forms::done(&outcome, &self.back, journal.as_ref()))
            }
            ChangeResponse::Proposed(_, Err(why))
            | ChangeResponse::Described(Err(why))
            | ChangeResponse::Done(Err(why)) => self.refused(&why),
        }
    }
}

fn status(why: &ApiError) -> StatusCode {
    StatusCode::from_u16(why.code.status()).unwrap_or(StatusCode::CONFLICT)
}

/// Shows the plan of a command, or the form for one that is not complete.
pub(super) fn plan(request: &Request, visitor: &Visitor) -> Response {
    let mut step = Step::new(request, visitor);
    let typed = request.fields.text("command");
    if typed == FROM_SELECTION {
        return match prefilled(&step.back, visitor) {
            Ok(item) => step.start(item),
            Err(why) => step.refused(&ApiError::new(Code::NotFound, why.to_string())),
        };
    }
    // The beginning that a button offers may be a whole command by chance, like `undo`.
    let is_beginning = request.fields.given("begin").is_some();
    if is_beginning
        && let Some(words) = words::split(typed)
        && actions::find(&words).is_some()
    {
        return step.start(MenuItem::Form { name: String::new(), words });
    }
    match command::goal(&step.app.model, &[], typed) {
        Some(Goal::Do(item)) if !is_beginning => step.start(item),
        Some(Goal::Open(link)) if !is_beginning => Response::redirect(Address::of(link)),
        _ if typed.starts_with("bundle") => match step.app.kind().why_no_key(Action::Bundle) {
            Some(why) => step.refused(&ApiError::new(Code::Refused, why)),
            None => step.page(StatusCode::OK, &forms::bundle(&step.back)),
        },
        _ => step.page(StatusCode::OK, &forms::command(typed, is_beginning, &step.back)),
    }
}

/// The form that begins with what is selected on a page.
fn prefilled(page: &Address, visitor: &Visitor) -> Result<MenuItem, SelectionError> {
    let mut offered = selection::restore(page, visitor)?.actions().into_iter();
    offered.find(|item| matches!(item, MenuItem::Prefilled { .. })).ok_or(SelectionError::Gone)
}

/// Shows the plan of a form that was sent, or the form again.
pub(super) fn form(request: &Request, visitor: &Visitor) -> Response {
    let Some(mut form) = entered(request) else {
        let why = ApiError::new(Code::BadRequest, "the form does not say what it does");
        return Step::new(request, visitor).refused(&why);
    };
    let mut step = Step::new(request, visitor);
    if request.is_update() || request.fields.given("again").is_some() {
        return step.form(&form, StatusCode::OK);
    }
    match form.submit() {
        Some(command) => step.propose(Job::Command(command), Origin::Form(Box::new(form))),
        None => step.form(&form, StatusCode::BAD_REQUEST),
    }
}

/// The form with the values that a browser has sent.
fn entered(request: &Request) -> Option<Form> {
    let (action, _) = actions::find(&words::split(request.fields.text("command"))?)?;
    let mut values = Values::new();
    for field in &action.fields {
        let mut names = request.fields.all(fields::name_input(field));
        let mut given = Vec::new();
        for value in request.fields.all(fields::value_input(field)) {
            // Browsers send line ends as CRLF.
            let value = value.replace("\r\n", "\n");
            match (&field.kind, names.next().unwrap_or_default()) {
                (FieldKind::Pair, "") | (FieldKind::Line, _) if value.is_empty() => {}
                (FieldKind::Pair, name) => given.push(format!("{name}={value}")),
                _ => given.push(value),
            }
        }
        values.insert(field.id.clone(), given);
    }
    Some(Form::with_values(action, &values))
}

/// Shows the plan of an edited text, or the text again with its mistakes.
pub(super) fn edit(request: &Request, visitor: &Visitor) -> Response {
    let mut step = Step::new(request, visitor);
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
        Ok(edits) => step.propose(Job::Edits(edits), Origin::Yaml(Box::new(draft))),
        Err(mistakes) => again(StatusCode::BAD_REQUEST, &mistakes),
    }
}

/// Carries out a plan that was shown.
pub(super) fn run(request: &Request, visitor: &Visitor) -> Response {
    let mut step = Step::new(request, visitor);
    let proposal = visitor.take(request.fields.text("plan"));
    let Some((work, proposal)) = proposal.and_then(|plan| Some((plan.work.clone()?, plan))) else {
        let why = ApiError::new(Code::Expired, "this plan was carried out already, or has expired");
        return step.refused(&why.hint("the journal shows what was changed"));
    };
    if step.is_typed(&proposal) && request.fields.text("confirm").trim() != proposal.subject {
        let mistake = "The name does not match, so nothing was changed.";
        return step.confirm(&proposal, &Origin::Command, Some(mistake));
    }
    let response = step.send(ChangeRequest::Do(work));
    visitor.refresh();
    // The page from which an object is deleted may be its own.
    if matches!(proposal.verb.as_str(), "topic delete" | "group delete") {
        step.back = Address::of(Location::Screen(step.back.link.place.screen()));
    }
    step.respond(response)
}

/// Unlocks the console of a production cluster or a Kafka cluster, or locks it.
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
    if let Some(why) = step.app.kind().why_no_key(Action::Bundle) {
        return step.refused(&ApiError::new(Code::Refused, why));
    }
    let written = || {
        let access =
            visitor.access.as_ref().ok_or_else(|| io::Error::other("this is a recording"))?;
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
