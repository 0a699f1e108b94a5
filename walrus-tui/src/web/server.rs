//! Accepts connections, and reads and writes HTTP on them.

use std::{collections::BTreeMap, convert::Infallible, io, net::IpAddr, sync::Arc, time::Duration};

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full, Limited, StreamBody, combinators::UnsyncBoxBody};
use hyper::{
    Method, StatusCode,
    body::{Frame, Incoming},
    header::HeaderValue,
    server::conn::http1,
    service::service_fn,
};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::{
    io::AsyncReadExt as _,
    sync::Semaphore,
    time::{interval, sleep, timeout},
};
use walrus_host::net::{TcpListener, TcpStream};
use walrus_tls::{Acceptor, Stream};

use super::{
    http::{Body, Fields, Request, Response},
    site::Site,
};

/// A browser opens up to six. Further connections wait until one has ended.
const CONNECTIONS_MAX: usize = 512;
/// So many places are kept for addresses with at most [`FEW_CONNECTIONS`]. One address may have all
/// the others, because it can be that of a proxy.
const CONNECTIONS_KEPT: usize = 128;
const FEW_CONNECTIONS: usize = 16;
/// The time for a handshake, for the head of a request, for its body, and between two requests.
const SILENCE_MAX: Duration = Duration::from_secs(10);
/// A connection ends after this time, also if its client never reads the response.
const CONNECTION_MAX: Duration = Duration::from_secs(3_600);
/// The largest head of a request, and the largest form, which has a YAML text twice.
const HEAD_BYTES_MAX: usize = 64 << 10;
const FORM_BYTES_MAX: usize = 2 << 20;
const CHUNK_BYTES: usize = 64 << 10;
/// How often the certificate is read again, and sessions are ended that have expired.
const UPKEEP_EVERY: Duration = Duration::from_secs(10);

/// Every response has these. The policy allows the console's own script, styles and icon, and
/// nothing that stands in a page.
const HEADERS: [(&str, &str); 6] = [
    (
        "content-security-policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
         connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
    ),
    ("x-content-type-options", "nosniff"),
    ("referrer-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("x-frame-options", "DENY"),
    ("cache-control", "no-store"),
];

type Sent = hyper::Response<UnsyncBoxBody<Bytes, io::Error>>;

pub(super) async fn run(listener: TcpListener, tls: Option<Arc<Acceptor>>, site: Arc<Site>) -> ! {
    drop(tokio::spawn(upkeep(tls.clone(), Arc::clone(&site))));
    let places = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    // Each connection holds a clone of the entry of its address.
    let mut addresses: BTreeMap<IpAddr, Arc<()>> = BTreeMap::new();
    loop {
        let place = Arc::clone(&places).acquire_owned().await;
        let Ok((stream, from)) = listener.accept().await else {
            // The process may have run out of files, which the next attempt would not change.
            sleep(Duration::from_millis(100)).await;
            continue;
        };
        addresses.retain(|_, open| Arc::strong_count(open) > 1);
        let of_address = addresses.entry(from.ip()).or_default();
        let has_many = Arc::strong_count(of_address) > FEW_CONNECTIONS;
        if has_many && places.available_permits() < CONNECTIONS_KEPT {
            continue;
        }
        let place = (place, Arc::clone(of_address));
        let served = connection(stream, from.ip(), tls.clone(), Arc::clone(&site));
        drop(tokio::spawn(async move {
            // A connection that fails concerns only its client.
            drop(timeout(CONNECTION_MAX, Box::pin(served)).await);
            drop(place);
        }));
    }
}

async fn upkeep(tls: Option<Arc<Acceptor>>, site: Arc<Site>) {
    let mut ticks = interval(UPKEEP_EVERY);
    loop {
        ticks.tick().await;
        site.end_expired_sessions();
        // Files that are being replaced cannot be read, and the old certificate serves meanwhile.
        if let Some(tls) = &tls
            && let Ok(Some(renewed)) = tls.changed()
        {
            tls.replace(&renewed);
        }
    }
}

async fn connection(
    stream: TcpStream,
    from: IpAddr,
    tls: Option<Arc<Acceptor>>,
    site: Arc<Site>,
) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let stream: Stream = match tls {
        Some(tls) => timeout(SILENCE_MAX, tls.accept(stream)).await??.0,
        None => stream.into(),
    };
    let service = service_fn(move |request| {
        let site = Arc::clone(&site);
        async move { Ok::<_, Infallible>(encode(respond(request, from, site).await)) }
    });
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(SILENCE_MAX).max_buf_size(HEAD_BYTES_MAX);
    builder.serve_connection(TokioIo::new(stream), service).await.map_err(io::Error::other)
}

async fn respond(request: hyper::Request<Incoming>, from: IpAddr, site: Arc<Site>) -> Response {
    let (head, body) = request.into_parts();
    let fields = if head.method == Method::POST {
        match timeout(SILENCE_MAX, Limited::new(body, FORM_BYTES_MAX).collect()).await {
            Ok(Ok(form)) => Fields::parse(&form.to_bytes()),
            Ok(Err(_)) => {
                return Response::plain(
                    StatusCode::PAYLOAD_TOO_LARGE,
                    "The form is larger than 2 MiB, or incomplete.",
                );
            }
            Err(_) => {
                return Response::plain(
                    StatusCode::REQUEST_TIMEOUT,
                    "The form has not arrived in time.",
                );
            }
        }
    } else {
        Fields::parse(head.uri.query().unwrap_or_default().as_bytes())
    };
    let path = head.uri.path().to_owned();
    let request = Request {
        method: head.method,
        prefix: String::new(),
        path,
        fields,
        headers: head.headers,
        from,
    };
    // Pages wait for data, and changes for the cluster, so each request has a thread.
    let responded = tokio::task::spawn_blocking(move || site.respond(request)).await;
    responded.unwrap_or_else(|_panicked| {
        let why = "The console has failed. If this was a change, its outcome is unknown.";
        Response::plain(StatusCode::INTERNAL_SERVER_ERROR, why)
    })
}

fn encode(response: Response) -> Sent {
    let body = match response.body {
        Body::Text(text) => Full::from(text).map_err(|never| match never {}).boxed_unsync(),
        Body::File(file) => {
            StreamBody::new(futures::stream::try_unfold(file.into(), chunk)).boxed_unsync()
        }
    };
    let mut sent = Sent::new(body);
    *sent.status_mut() = response.status;
    for (name, value) in HEADERS {
        sent.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    for (name, value) in response.headers {
        let Ok(value) = HeaderValue::try_from(value) else { continue };
        if name == "set-cookie" {
            sent.headers_mut().append(name, value);
        } else {
            sent.headers_mut().insert(name, value);
        }
    }
    sent
}

async fn chunk(mut file: tokio::fs::File) -> io::Result<Option<(Frame<Bytes>, tokio::fs::File)>> {
    let mut bytes = Vec::with_capacity(CHUNK_BYTES);
    let length = file.read_buf(&mut bytes).await?;
    Ok((length > 0).then(|| (Frame::data(bytes.into()), file)))
}
