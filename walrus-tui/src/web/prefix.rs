//! The beginning of a path that names a context: `/contexts/staging/topics`. No I/O.
//!
//! Pages are written as if the console had one cluster, and [`apply`] then puts the prefix before
//! every path in a response. So no page or form can forget its cluster. [`apply_base`] does the same
//! with the path of a reverse proxy.

use walrus_admin_api::{escape, unescape};

use super::http::{Body, Response};

/// Without a name behind it, this path leads to the cluster that the console was started with.
pub(super) const ROOT: &str = "/contexts/";
/// The attributes that have paths; the second is also the end of `formaction`. A quote in a text or
/// in a value is always escaped, so these never match what a user has written.
const ATTRIBUTES: [&str; 2] = ["href=\"", "action=\""];

/// The prefix of a context. Browsers resolve `.` and `..`, so such a name gets a `~` before it.
pub(super) fn of(context: &str) -> String {
    let mark = if matches!(context, "" | "." | "..") { "~" } else { "" };
    format!("{ROOT}{mark}{}", escape(context).replace("%2E", "."))
}

/// The context that a path names, and the rest of the path.
pub(super) fn split(path: &str) -> (Option<String>, &str) {
    let Some(after_root) = path.strip_prefix(ROOT) else { return (None, path) };
    let (part, rest) = after_root.split_at(after_root.find('/').unwrap_or(after_root.len()));
    match unescape(part.strip_prefix('~').unwrap_or(part)) {
        Some(name) if !part.is_empty() => (Some(name), if rest.is_empty() { "/" } else { rest }),
        _ => (None, path),
    }
}

/// Makes the links, the forms and the redirect of a response stay with a context.
pub(super) fn apply(context: &str, response: Response) -> Response {
    let needs_prefix = |url: &str| url.starts_with('/') && !url.starts_with(ROOT);
    with_prefix(response, &of(context), &ATTRIBUTES, needs_prefix)
}

/// Makes every path of a response, also those of scripts and pictures, begin with `base`.
pub(super) fn apply_base(base: &str, response: Response) -> Response {
    if base.is_empty() {
        return response;
    }
    let [links, forms] = ATTRIBUTES;
    with_prefix(response, base, &[links, forms, "src=\""], |url| url.starts_with('/'))
}

fn with_prefix(
    mut response: Response,
    prefix: &str,
    attributes: &[&str],
    needs_prefix: impl Fn(&str) -> bool,
) -> Response {
    let mut is_html = false;
    for (name, value) in &mut response.headers {
        is_html |= *name == "content-type" && value.starts_with("text/html");
        if *name == "location" && needs_prefix(value) {
            value.insert_str(0, prefix);
        }
    }
    let (true, Body::Text(page)) = (is_html, &mut response.body) else { return response };
    for attribute in attributes {
        let mut changed = String::with_capacity(page.len());
        for (number, part) in page.split_inclusive(attribute).enumerate() {
            if number > 0 && needs_prefix(part) {
                changed.push_str(prefix);
            }
            changed.push_str(part);
        }
        *page = changed;
    }
    response
}

#[cfg(test)]
mod tests {
    use hyper::StatusCode;
    use maud::html;

    use super::*;

    fn text(response: Response) -> String {
        let Body::Text(text) = response.body else { panic!("it is a file") };
        text
    }

    #[test]
    fn every_name_comes_back_from_its_prefix() {
        for name in ["prod-eu", "a.b", "..", "", "~x", "a/b?c#d", "\"<b>", "日本"] {
            let prefix = of(name);
            assert!(!prefix.contains(['"', '<', '?', '#']) && !prefix.contains("/.."), "{prefix}");
            assert_eq!(split(&format!("{prefix}/topics")), (Some(name.to_owned()), "/topics"));
            assert_eq!(split(&prefix), (Some(name.to_owned()), "/"));
        }
        for path in ["/", "/topics/contexts", ROOT, "/contexts//run"] {
            assert_eq!(split(path), (None, path));
        }
    }

    #[test]
    fn links_forms_and_redirects_get_the_prefix_and_the_text_of_users_does_not() {
        let record = "<a href=\"/x\">";
        let page = |prefix: &str| {
            html! {
                a href={ (prefix) "/topics" } title=(record) { (record) }
                a href="#main" {} a href="/contexts/other/" {}
                form action={ (prefix) "/run" } { button formaction={ (prefix) "/edit" } {} }
            }
        };
        let applied = apply("eu", Response::html(StatusCode::OK, page("")));
        assert_eq!(text(applied), page("/contexts/eu").into_string());
        assert_eq!(text(apply("eu", Response::of(StatusCode::OK, "text/csv", record))), record);
        let redirect = apply("eu", Response::redirect("/groups"));
        assert!(redirect.headers.contains(&("location", "/contexts/eu/groups".to_owned())));
    }
}
