//! Writes pages as HTML: the [`crate::view`] of a screen, the forms, and what is around them. No I/O.
//!
//! `maud` escapes every value, and nothing here is written unescaped. The content security policy
//! allows no styles in a page, so sizes are attributes of SVG, and colours are classes.

mod cell;
mod chart;
pub(super) mod fields;
pub(super) mod forms;
mod panel;
mod pictures;
mod ranges;
mod record;
pub(super) mod screen;
mod table;
mod topic;

use maud::{DOCTYPE, Html, html};
use walrus_admin_api::printable;

pub(super) use self::table::PAGE_ROWS;
use super::{address::Address, prefix, visitor::Visitor};
use crate::{
    app::App, model::verdict, place::Location, screen::Screen, screens::status, view::Cell,
};

/// How often the script of a page asks for it again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pace {
    Never,
    Live,
    /// Some data is on its way.
    Loading,
}

/// What every part of a page may need.
pub(super) struct Frame<'a> {
    pub(super) app: &'a App,
    pub(super) address: &'a Address,
    pub(super) user: Option<&'a str>,
    /// The endpoint of the console's first cluster, if no context names that.
    pub(super) first_endpoint: Option<&'a str>,
    /// Whether there is no present to return to.
    pub(super) is_recording: bool,
    pub(super) pace: Pace,
}

impl<'a> Frame<'a> {
    /// That of a page which is not updated.
    pub(super) fn still(app: &'a App, address: &'a Address, visitor: &'a Visitor) -> Self {
        let is_recording = visitor.access.is_none();
        Self {
            app,
            address,
            user: visitor.user.as_deref(),
            first_endpoint: visitor.first_endpoint.as_deref(),
            is_recording,
            pace: Pace::Never,
        }
    }
}

pub(super) fn document(title: &str, body: &Html) -> Html {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (printable(title)) " · Walrus" }
                link rel="icon" href="/icon.svg";
                link rel="stylesheet" href="/console.css";
                script src="/console.js" {}
            }
            body { (body) }
        }
    }
}

/// A page with the header and the tabs.
pub(super) fn page(frame: &Frame<'_>, main: &Html) -> Html {
    let pace = match frame.pace {
        Pace::Never => "never",
        Pace::Live => "live",
        Pace::Loading => "loading",
    };
    let body = html! {
        div #page data-pace=(pace) {
            header {
                a.skip href="#main" { "Skip to the content" }
                (top(frame))
                (tabs(frame))
                (lock(frame))
            }
            main #main tabindex="-1" { (main) }
            footer {
                span { kbd { ":" } " find" } span { kbd { "/" } " filter" }
                span { kbd { "j" } kbd { "k" } " select a row" } span { kbd { "o" } " open it" }
                @if !frame.app.kind().is_kafka() { span { kbd { "e" } " edit" } } span { "Times are UTC." }
            }
        }
        div #offline role="alert" hidden { "The console does not respond. What you see is out of date." }
    };
    let mut title = frame.app.kind().title(frame.app.place());
    if let Some(name) = status::cluster_name(frame.app) {
        title += &format!(" · {name}");
    }
    document(&title, &body)
}

fn top(frame: &Frame<'_>) -> Html {
    let app = frame.app;
    let verdict = verdict::verdict(&app.model, app.now);
    let home = frame.address.to(Location::Screen(Screen::Overview));
    let (level, connection) = status::connection(app);
    let third = if app.kind().is_kafka() { "broker" } else { "setting" };
    html! {
        .top {
            a.brand href=(home) { img src="/icon.svg" alt="" width="26" height="26"; "Walrus" }
            (cluster(frame))
            @if let Some(snapshot) = app.model.seen() {
                a.pill href=(home) { (cell::cell(frame, &Cell::state(verdict.level, verdict.headline()))) }
                span.nodes { (status::nodes(snapshot)) }
            }
            form #finder role="search" action="/find" aria-label="Screens, objects and actions" data-keep {
                input type="hidden" name="back" value=(frame.address);
                input type="search" name="q" autocomplete="off" spellcheck="false"
                    aria-label="Find a screen, an object or an action"
                    placeholder={ "Find a topic, group, " (third) ", action…" };
                div #suggestions {}
            }
            @if frame.pace != Pace::Never {
                span.connection { (cell::cell(frame, &Cell::state(level, connection))) }
                button #pause type="button" aria-pressed="false" data-keep { "Pause" }
            }
            button #theme type="button" data-keep { "Light/dark" }
            @if let Some(user) = frame.user {
                a.user href=(Address::of(Location::Screen(Screen::Whoami))) title="Your user groups, role and ACLs" { (printable(user)) }
                form method="post" action="/logout" { button { "Log out" } }
            }
        }
    }
}

/// The name of the cluster, which opens the list of the others if there are any.
fn cluster(frame: &Frame<'_>) -> Html {
    let app = frame.app;
    let name = printable(status::cluster_name(app).unwrap_or_default());
    let screen = Address::of(Location::Screen(app.screen()));
    let current = app.target.context.as_ref();
    html! {
        @if app.has_other_context() || (current.is_some() && frame.first_endpoint.is_some()) {
            button.cluster type="button" popovertarget="clusters" title="Switch to another cluster" { (name) }
            nav #clusters popover aria-label="Clusters" {
                @if let Some(endpoint) = frame.first_endpoint {
                    a href=(prefix::ROOT) aria-current=[current.is_none().then_some("true")] { (printable(endpoint)) }
                }
                @for context in &app.contexts {
                    a href={ (prefix::of(context)) (screen) } aria-current=[(current == Some(context)).then_some("true")] {
                        (printable(context))
                    }
                }
            }
        } @else {
            span.cluster { (name) }
        }
    }
}

fn tabs(frame: &Frame<'_>) -> Html {
    let current = frame.app.screen();
    let (tabs, current_tab) = frame.app.tabs();
    let screens = tabs[current_tab].screens;
    let link = |screen: Screen| frame.address.to(Location::Screen(screen));
    html! {
        nav.tabs aria-label="Tabs" {
            @for (at, tab) in tabs.iter().enumerate() {
                a href=(link(tab.screens[0])) aria-current=[(at == current_tab).then_some("true")] {
                    (tab.title)
                    @if let Some((level, count)) = status::trouble(frame.app, tab.screens[0]) {
                        span.badge.(level.name()) title="in trouble" { (count) span.unseen { " in trouble" } }
                    }
                }
            }
        }
        @if screens.len() > 1 {
            nav.screens aria-label="Screens of this tab" {
                @for screen in screens {
                    a href=(link(*screen)) title=(screen.about()) aria-current=[(*screen == current).then_some("page")] {
                        (screen.title())
                    }
                }
            }
        }
    }
}

/// The line that marks a production cluster or a Kafka cluster, with the button that unlocks it.
fn lock(frame: &Frame<'_>) -> Html {
    let app = frame.app;
    let is_shut = app.guard.is_shut(app.clock());
    let is_kafka = app.kind().is_kafka();
    let has_lock = app.target.starts_locked() && app.past.is_none();
    let class = if app.target.is_production { "production" } else { "kafka" };
    html! {
        @if has_lock || is_kafka {
            form class=(class) method="post" action="/lock" {
                input type="hidden" name="back" value=(frame.address);
                @if app.target.is_production { strong { "Production" } }
                @if is_kafka {
                    strong { "Kafka cluster" }
                    @if let Some(view) = status::view(app) { span { (printable(&view)) "." } }
                }
                @if has_lock && is_shut {
                    "The console is read-only."
                    button name="unlock" value="1" { "Unlock for 10 minutes" }
                } @else if has_lock {
                    "Changes are allowed."
                    button { "Lock" }
                }
            }
        }
    }
}
