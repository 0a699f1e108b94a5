//! Stands before every route of the admin port: checks where a request comes from, and who sends it.

use std::{
    net::IpAddr,
    sync::{Arc, Weak},
    time::Duration,
};

use axum::{
    body::Body,
    extract::{ConnectInfo, MatchedPath, Request, State as Extract},
    http::{HeaderMap, Method, header},
    middleware::Next,
    response::{IntoResponse as _, Response},
};
use futures::StreamExt as _;
use walrus_admin_api::{ApiError, Code, event::author};
use walrus_config::{Config, Tls};
use walrus_frontend::audit::Event;
use walrus_metadata::security::PrincipalRules;

use super::{
    caller::{Caller, Remembered, Who, identify, program},
    sources::Sources,
    v1::{Needed, ROUTES, Refused},
};

/// The route whose response has no end.
const STREAM: &str = "/v1/stream";
/// The interval at which the login of an open stream is checked again.
const STREAM_CHECK: Duration = Duration::from_secs(2);

/// What the port lets in.
#[derive(Clone)]
pub(super) struct Guard {
    sources: Sources,
    policy: Arc<Policy>,
    remembered: Arc<Remembered>,
}

/// The settings of the port.
#[derive(Debug, Default)]
pub struct Policy {
    pub(super) tls: Option<Tls>,
    /// Names that requests to a loopback address may have in `Host`.
    hosts: Vec<String>,
    /// Whether `/metrics` needs no login.
    open_metrics: bool,
    /// From the name in a certificate to the user.
    pub(super) principal_rules: PrincipalRules,
}

impl Policy {
    pub fn new(config: &Config) -> Self {
        let advertised =
            config.client_listeners().into_iter().filter_map(|listener| listener.advertised());
        let advertised = advertised.map(|at| at.host);
        let own = [config.admin.host.clone(), config.raft.advertised().host];
        let hosts = own.into_iter().chain(advertised).chain(config.admin.hosts.iter().cloned());
        let hostname = walrus_host::process::host_name();
        Self {
            tls: Some(config.security.tls()),
            hosts: hosts.map(|host| host.as_str().to_owned()).chain([hostname]).collect(),
            open_metrics: config.admin.open_metrics,
            principal_rules: config.security.principal_rules.clone(),
        }
    }

    /// A page in a browser can make its own name point to this machine, and so reach ports that are
    /// open for this machine only. Its requests still have that name in `Host`.
    pub(super) fn check_host(&self, caller: &Caller, headers: &HeaderMap) -> Result<(), ApiError> {
        let Some(host) = headers.get(header::HOST).and_then(|host| host.to_str().ok()) else {
            return Ok(());
        };
        let name = host_of(host);
        let is_known = name.parse::<IpAddr>().is_ok()
            || name.eq_ignore_ascii_case("localhost")
            || self.hosts.iter().any(|known| known.eq_ignore_ascii_case(name));
        if is_known || !caller.local.ip().to_canonical().is_loopback() {
            return Ok(());
        }
        let why = format!("{name:?} is not a name of this node");
        Err(ApiError::new(Code::Forbidden, why)
            .hint("use an IP address or localhost, or add the name to the setting admin.hosts"))
    }
}

/// The host without its port and brackets.
fn host_of(host: &str) -> &str {
    let without_port = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        Some(_) | None => host,
    };
    // An IPv6 address without a port ends with a bracket.
    let whole = if host.ends_with(']') { host } else { without_port };
    whole.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(whole)
}

/// Only other origins are a danger: a page that this node has sent does not exist.
pub(super) fn check_origin(headers: &HeaderMap) -> Result<(), ApiError> {
    if !headers.contains_key(header::ORIGIN) {
        return Ok(());
    }
    let why = "requests of web pages are not accepted";
    Err(ApiError::new(Code::Forbidden, why).hint("use walrusctl"))
}

/// Whether a request only asks for the state of the node, which everybody may know. Probes need no
/// TLS either, because they do not know the names in the certificate.
fn is_probe(route: &str) -> bool {
    matches!(route, "/healthz" | "/readyz" | "/stopz")
}

/// What a caller needs for a route, such as `/v1/users/{user}`. `None`: not even its host is checked.
fn needed(method: &Method, route: &str, open_metrics: bool) -> Option<Needed> {
    let method = if method == Method::HEAD { "GET" } else { method.as_str() };
    let listed = ROUTES.iter().find(|(listed, _)| listed.split_once(' ') == Some((method, route)));
    match (listed, method) {
        (Some((_, needed)), _) => Some(*needed),
        (None, "GET") if is_probe(route) || (route == "/metrics" && open_metrics) => None,
        // The metrics, the hooks of tests, and unknown paths.
        (None, "GET") => Some(Needed::Viewer),
        (None, _) => Some(Needed::Admin),
    }
}

impl Guard {
    pub(super) fn new(sources: Sources, policy: Arc<Policy>) -> Self {
        Self { sources, policy, remembered: Arc::default() }
    }

    async fn check(&self, caller: &Caller, request: &mut Request) -> Result<(), ApiError> {
        let Policy { tls, open_metrics, .. } = &*self.policy;
        let route = request.extensions().get().map_or("", MatchedPath::as_str);
        let needed = needed(request.method(), route, *open_metrics);
        if *tls == Some(Tls::Required) && !caller.is_encrypted && !is_probe(route) {
            return Err(ApiError::new(Code::NotLoggedIn, "this port uses TLS")
                .hint("walrusctl --tls-dir DIR, or https:// with the ca.pem of that directory"));
        }
        let Some(needed) = needed else { return Ok(()) };
        self.policy.check_host(caller, request.headers())?;
        check_origin(request.headers())?;
        if needed == Needed::Nothing {
            return Ok(());
        }
        let tls = tls.unwrap_or(Tls::Off);
        let headers = request.headers();
        let who = identify(&self.sources, tls, &self.remembered, caller, headers).await?;
        if let Some(role) = needed.role() {
            who.need(role)?;
        }
        request.extensions_mut().insert(who);
        Ok(())
    }

    /// Returns when the login of a request has expired, was deleted, or has lost its role.
    async fn login_ended(self, caller: Caller, headers: HeaderMap) {
        loop {
            let who =
                identify(&self.sources, Tls::Required, &self.remembered, &caller, &headers).await;
            let Ok(Who { role: Some(_), identity, .. }) = who else { return };
            // A check after the expiry would count as a failed login, although nobody has tried one.
            if let Some(token) = identity.token()
                && token.valid <= 2 * STREAM_CHECK
            {
                return tokio::time::sleep(token.valid).await;
            }
            tokio::time::sleep(STREAM_CHECK).await;
        }
    }

    /// Writes a change, or a refused request, to the audit log. Refusals that repeat are logged once a
    /// minute, so that nobody can push older lines out of the log.
    fn record(&self, caller: &Caller, what: &str, who: Option<&Who>, refused: Option<&ApiError>) {
        let Some(operator) = self.sources.operator.get().and_then(Weak::upgrade) else { return };
        let principal = who.map_or_else(String::new, |who| who.actor(String::new()));
        let why = refused.map_or_else(String::new, ToString::to_string);
        let address = caller.address.ip().to_canonical();
        let mut count = None;
        if let Some(refused) = refused {
            let repeated = format!("{address} {what} {why}");
            let now = operator.broker.clock.uptime();
            count = operator.frontend.warnings.failed_logins.note(repeated, now);
            if count.is_none() {
                return;
            }
            if matches!(refused.code, Code::NotLoggedIn | Code::NoRight) {
                tracing::warn!(%address, what, why, count, "the admin port rejected a request");
            }
        }
        let event = Event {
            event: "request",
            result: if refused.is_some() { "refused" } else { "ok" },
            principal: &principal,
            address: Some(address),
            method: what,
            why: &why,
            count,
            ..Event::default()
        };
        operator.frontend.audit.record(operator.broker.clock.now(), event);
    }
}

/// Checks a request before its route.
pub(super) async fn check(
    Extract(guard): Extract<Guard>,
    ConnectInfo(caller): ConnectInfo<Caller>,
    mut request: Request,
    next: Next,
) -> Response {
    let what = format!("{} {}", request.method(), request.uri().path());
    let changes = !matches!(*request.method(), Method::GET | Method::HEAD);
    match guard.check(&caller, &mut request).await {
        Ok(()) => {
            if changes {
                guard.record(&caller, &what, request.extensions().get(), None);
                let user = request.extensions().get::<Who>().and_then(Who::name);
                let author =
                    author(user.as_deref(), program(request.headers()), caller.address.ip());
                return walrus_raft::on_behalf_of(author, next.run(request)).await;
            }
            if request.uri().path() != STREAM || guard.policy.tls != Some(Tls::Required) {
                return next.run(request).await;
            }
            let ended = guard.login_ended(caller, request.headers().clone());
            let response = next.run(request).await;
            response.map(|body| Body::from_stream(body.into_data_stream().take_until(ended)))
        }
        Err(why) => {
            guard.record(&caller, &what, None, Some(&why));
            let is_login = why.code == Code::NotLoggedIn;
            let mut response = Refused(why).into_response();
            if is_login {
                let how = header::HeaderValue::from_static("Bearer, Basic");
                response.headers_mut().insert(header::WWW_AUTHENTICATE, how);
            }
            response
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_is_read_without_port_and_brackets() {
        for (given, expected) in [
            ("localhost", "localhost"),
            ("localhost:7071", "localhost"),
            ("127.0.0.1:7071", "127.0.0.1"),
            ("[::1]:7071", "::1"),
            ("[::1]", "::1"),
        ] {
            assert_eq!(host_of(given), expected);
        }
    }

    #[test]
    fn whoever_reaches_this_machine_by_another_name_is_a_browser() {
        let policy = Policy { hosts: vec!["node1".into()], ..Policy::default() };
        for (host, local, expected) in [
            ("127.0.0.1:7071", "127.0.0.1:7071", true),
            ("localhost:7071", "127.0.0.1:7071", true),
            ("NODE1:7071", "127.0.0.1:7071", true),
            ("evil.example.org", "127.0.0.1:7071", false),
            ("evil.example.org", "[::1]:7071", false),
            // Not a port for this machine only: a proxy or a service may have any name.
            ("walrus.example.org", "10.0.0.1:7071", true),
        ] {
            let address = "127.0.0.1:9".parse().unwrap();
            let caller = Caller {
                address,
                local: local.parse().unwrap(),
                is_encrypted: false,
                certificate: None,
            };
            let mut headers = HeaderMap::new();
            headers.insert(header::HOST, host.parse().unwrap());
            assert_eq!(policy.check_host(&caller, &headers).is_ok(), expected, "{host} {local}");
        }
    }

    /// Who adds a route here has checked that it loses no record and gives no permission.
    #[test]
    fn only_harmless_changes_need_no_administrator() {
        let changes = ROUTES
            .iter()
            .filter(|(route, role)| !route.starts_with("GET") && *role < Needed::Admin);
        let harmless = [
            // It adds an entry with the name of its caller.
            "POST /v1/journal",
            // These change nothing in the cluster.
            "POST /v1/follow",
            "POST /v1/trace",
            // Its producer learns of it, and no committed record is lost.
            "POST /v1/transactions/{id}/abort",
            // It tests compatibility for all, and asks for an administrator itself.
            "POST /v1/schemas",
            "POST /v1/plans",
            "POST /v1/plans/{plan}/run",
            "POST /v1/edits/plan",
            // A lock stops nothing, and a release asks for an administrator itself.
            "POST /v1/gate",
            "POST /v1/operations/{operation}/cancel",
            "PUT /v1/playbooks/{run}",
            "POST /v1/playbooks/{run}/stop",
            "POST /v1/rules/test",
        ];
        assert_eq!(changes.map(|(route, _)| *route).collect::<Vec<_>>(), harmless);
    }

    #[test]
    fn only_the_routes_about_the_login_need_no_role() {
        let open = ROUTES.iter().filter(|(_, needed)| needed.role().is_none());
        let open: Vec<_> = open.map(|(route, _)| *route).collect();
        assert_eq!(open, ["GET /v1/login", "GET /v1/whoami"]);
    }

    #[test]
    fn reading_needs_the_smallest_role_and_unknown_changes_the_greatest() {
        for (method, path, expected) in [
            ("GET", "/healthz", None),
            ("GET", "/v1/login", Some(Needed::Nothing)),
            ("GET", "/v1/whoami", Some(Needed::Login)),
            ("GET", "/metrics", Some(Needed::Viewer)),
            ("GET", "/v1/users", Some(Needed::Viewer)),
            ("POST", "/v1/plans", Some(Needed::Viewer)),
            ("POST", "/v1/plans/{plan}/run", Some(Needed::Operator)),
            ("POST", "/v1/operations/{operation}/cancel", Some(Needed::Operator)),
            ("POST", "/v1/transactions/{id}/abort", Some(Needed::Operator)),
            (
                "POST",
                "/v1/topics/{topic}/partitions/{partition}/abort-hanging",
                Some(Needed::Admin),
            ),
            ("POST", "/v1/cluster/join", Some(Needed::Admin)),
            ("PUT", "/v1/users/{user}", Some(Needed::Admin)),
            ("POST", "/v1/gc/unlisted", Some(Needed::Admin)),
            ("POST", "/test/fail", Some(Needed::Admin)),
            ("DELETE", "/healthz", Some(Needed::Admin)),
        ] {
            let found = needed(&method.parse().unwrap(), path, false);
            assert_eq!(found, expected, "{method} {path}");
        }
        assert_eq!(needed(&Method::GET, "/metrics", true), None);
    }
}
