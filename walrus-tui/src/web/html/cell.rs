//! Writes a cell of a view.

use maud::{Html, html};
use walrus_admin_api::printable;

use super::Frame;
use crate::{
    theme::Theme,
    view::{Cell, Layer, Shape, Tone},
};

/// The classes of the nodes' colours.
const NODES: [&str; 8] = ["n0", "n1", "n2", "n3", "n4", "n5", "n6", "n7"];

pub(super) const fn class(tone: Tone) -> &'static str {
    match tone {
        Tone::Plain => "plain",
        Tone::Dim => "dim",
        Tone::Strong => "strong",
        Tone::Level(level) => level.name(),
        Tone::Node(place) => NODES[place % NODES.len()],
        Tone::Amount => "amount",
    }
}

pub(super) fn cell(frame: &Frame<'_>, cell: &Cell) -> Html {
    html! {
        @match cell.link.as_ref().filter(|_| !cell.text.is_empty()) {
            Some(link) => a.(class(cell.tone)) href=(frame.address.to(link.as_ref().clone())) { (content(cell)) },
            None => span.(class(cell.tone)) { (content(cell)) },
        }
    }
}

fn content(cell: &Cell) -> Html {
    let text = printable(&cell.text);
    html! {
        @if let Some(level) = cell.sign() {
            span.sign aria-hidden="true" { (Theme::default().sign(level)) }
        }
        @match &cell.shape {
            Shape::Text | Shape::State => (text),
            Shape::Code => code { (text) },
            Shape::Bar(share) => {
                svg.bar aria-hidden="true" {
                    rect.track width="100%" height="100%" rx="3" {}
                    rect width={ (format!("{:.1}%", share * 100.0)) } height="100%" rx="3" {}
                }
                span.figure { (text) }
            }
            Shape::Stack(layers) => (stack(&cell.text, layers)),
            Shape::Heights(shares) => svg.heights aria-hidden="true" width=(shares.len() * 4) {
                @for (at, share) in shares.iter().enumerate() {
                    @let height = (share * 14.0).clamp(1.0, 14.0).round();
                    rect x=(at * 4) y=(14.0 - height) width="3" height=(height) {}
                }
            },
        }
    }
}

fn stack(label: &str, layers: &[Layer]) -> Html {
    let percent = |share: f32| format!("{:.1}%", share * 100.0);
    let starts =
        layers.iter().scan(0.0, |sum, layer| Some(std::mem::replace(sum, *sum + layer.share)));
    html! {
        svg.layers role="img" aria-label=(printable(label)) {
            @for (layer, start) in layers.iter().zip(starts) {
                rect.largest[layer.is_largest] x=(percent(start)) width=(percent(layer.share)) height="100%" {
                    title { (printable(&layer.name)) }
                }
            }
        }
    }
}
