//! Finds out who sends a request, and what responds to it.

use hyper::{Method, StatusCode};
use walrus_login::Secret;

use super::{
    address::Address,
    changes,
    clusters::{Clusters, OpenError},
    cookies::Cookie,
    entrance::{self, Arrival, Entrance},
    gate::Gate,
    html::forms,
    http::{Request, Response},
    prefix, views,
    visitor::{Visitor, is_secret},
};

/// The path, the type and the content of each file. They say nothing about the cluster, and the
/// login page needs them, so everybody gets them.
const ASSETS: [(&str, &str, &str); 3] = [
    ("/console.css", "text/css", include_str!("assets/console.css")),
    ("/console.js", "text/javascript", include_str!("assets/console.js")),
    ("/icon.svg", "image/svg+xml", include_str!("assets/icon.svg")),
];

/// How visitors get in.
pub(super) enum Door {
    /// Whoever has the token acts with the login of the program, and with those of its contexts.
    Token(Secret, Box<Clusters>),
    Login(Box<Entrance>),
}

pub(super) struct Site {
    gate: Gate,
    door: Door,
    cookie: Cookie,
}

impl Site {
    pub(super) fn new(gate: Gate, door: Door, port: u16) -> Self {
        Self { cookie: Cookie::of_session(&gate, port), gate, door }
    }

    pub(super) fn end_expired_sessions(&self) {
        match &self.door {
            Door::Token(_, clusters) => clusters.close_idle(),
            Door::Login(entrance) => entrance.logins.end_expired(),
        }
    }

    pub(super) fn respond(&self, mut request: Request) -> Response {
        request.from = self.gate.visitor_address(&request);
        request.path = self.gate.without_base(&request.path).to_owned();
        self.gate.base().clone_into(&mut request.prefix);
        prefix::apply_base(self.gate.base(), self.respond_at_root(request))
    }

    /// Responds as if the console were served at `/`.
    fn respond_at_root(&self, mut request: Request) -> Response {
        let context = match self.door {
            Door::Token(..) => take_context(&mut request),
            Door::Login(_) => None,
        };
        let request = &request;
        let address = Address::parse(&request.path, &request.fields);
        let is_view = address.is_some()
            || ["/find", prefix::ROOT, entrance::CALLBACK].contains(&request.path.as_str());
        if let Err(why) = self.gate.check(request, is_view) {
            return Response::plain(StatusCode::FORBIDDEN, &why.to_string());
        }
        if let Some((_, kind, content)) = ASSETS.iter().find(|(path, ..)| *path == request.path) {
            return Response::of(StatusCode::OK, kind, *content);
        }
        match &self.door {
            Door::Token(token, clusters) => self.with_token(request, token, || {
                let context = context.as_deref();
                if (!is_view || request.is_update()) && self.is_from_other_context(request, context)
                {
                    let why =
                        "This request comes from a page of another cluster. Nothing was done.";
                    return Response::html(StatusCode::CONFLICT, forms::notice("Rejected", why));
                }
                route_in(clusters, context, request, address)
            }),
            Door::Login(entrance) => {
                let arrival = Arrival { entrance, gate: &self.gate, cookie: &self.cookie, request };
                match arrival.admit(address.as_ref()) {
                    Ok(visitor) => route(request, address, &visitor),
                    Err(response) => response,
                }
            }
        }
    }

    fn with_token(
        &self,
        request: &Request,
        token: &Secret,
        respond: impl FnOnce() -> Response,
    ) -> Response {
        if is_secret(token, request.fields.text("token")) {
            return respond().with("set-cookie", self.cookie.set(token.expose()));
        }
        if request.cookies(&self.cookie.name).any(|cookie| is_secret(token, cookie)) {
            return respond();
        }
        let why =
            "Open the URL that walrus-tui has printed. It has a token, which is new at each start.";
        Response::html(StatusCode::UNAUTHORIZED, forms::notice("The token is missing", why))
    }

    /// Only a link may lead to another cluster. This catches a path that a script has made up.
    fn is_from_other_context(&self, request: &Request, context: Option<&str>) -> bool {
        let Some(page) = request.referer() else { return false };
        prefix::split(self.gate.without_base(page.path())).0.as_deref() != context
    }
}

/// Splits the prefix from the path, and returns the context that it names.
fn take_context(request: &mut Request) -> Option<String> {
    let (context, path) = prefix::split(&request.path);
    request.prefix += &context.as_deref().map(prefix::of).unwrap_or_default();
    request.path = path.to_owned();
    context
}

fn route_in(
    clusters: &Clusters,
    context: Option<&str>,
    request: &Request,
    address: Option<Address>,
) -> Response {
    if request.path == prefix::ROOT {
        return Response::redirect("/");
    }
    let visitor = match clusters.visitor(context) {
        Ok(visitor) => visitor,
        Err(why) => {
            let status = match why {
                OpenError::Unknown(_) => StatusCode::NOT_FOUND,
                _ => StatusCode::SERVICE_UNAVAILABLE,
            };
            let page = forms::notice("This cluster cannot be opened", &why.to_string());
            return Response::html(status, page);
        }
    };
    let response = route(request, address, &visitor);
    match context {
        Some(context) => prefix::apply(context, response),
        None => response,
    }
}

fn route(request: &Request, address: Option<Address>, visitor: &Visitor) -> Response {
    match (&request.method, request.path.as_str(), address) {
        (&Method::GET | &Method::HEAD, _, Some(address)) => views::show(request, &address, visitor),
        (&Method::GET, "/find", _) => views::find(request, visitor),
        (&Method::GET, "/plan", _) => changes::plan(request, visitor),
        (&Method::POST, "/form", _) => changes::form(request, visitor),
        (&Method::POST, "/edit", _) => changes::edit(request, visitor),
        (&Method::POST, "/run", _) => changes::run(request, visitor),
        (&Method::POST, "/bundle", _) => changes::bundle(request, visitor),
        (&Method::POST, "/lock", _) => changes::lock(request, visitor),
        _ => Response::html(
            StatusCode::NOT_FOUND,
            forms::notice("No such page", "The console has no page at this address."),
        ),
    }
}
