//! Writes a table, a page of rows at a time.

use maud::{Html, html};
use walrus_admin_api::printable;

use super::{Frame, cell::cell};
use crate::{
    format::text,
    view::{Column, Side, Table},
    web::address::Address,
};

/// The time that a browser needs for a page grows with its rows.
pub(in crate::web) const PAGE_ROWS: usize = 50;
/// On a phone the columns from this rank on are hidden, and on a small laptop those from the next.
const MINOR_RANK: u8 = 2;
const LEAST_RANK: u8 = 5;

pub(super) fn table(frame: &Frame<'_>, title: &str, table: &Table<'_>) -> Html {
    if table.rows == 0 {
        return html! { p.empty { (table.empty) } };
    }
    let chosen = table.window.map(|window| window.chosen.min(table.rows - 1));
    let pages = table.rows.div_ceil(PAGE_ROWS);
    let page = match (chosen, frame.address.page) {
        (None, _) => 1,
        (Some(_), Some(page)) => page.clamp(1, pages),
        (Some(chosen), None) => chosen / PAGE_ROWS + 1,
    };
    let rows = (page - 1) * PAGE_ROWS..table.rows.min(page * PAGE_ROWS);
    html! {
        .scroll tabindex="0" role="group" aria-label=(printable(title)) {
            table.list[chosen.is_some()] {
                thead { tr {
                    @if chosen.is_some() { th.pick scope="col" { span.unseen { "Selection" } } }
                    @for column in &table.columns { (heading(frame, column, chosen.is_some())) }
                } }
                tbody { @for row in rows { (self::row(frame, table, row, chosen)) } }
            }
        }
        @if pages > 1 && chosen.is_some() {
            (pager(frame.address, page, pages))
        } @else if pages > 1 {
            p.empty { "and " (text::amount((table.rows - PAGE_ROWS) as u64)) " more" }
        }
    }
}

fn classes(column: &Column) -> String {
    let side = if column.side == Side::Right { "number" } else { "words" };
    let rank = match column.rank {
        LEAST_RANK.. => " minor least",
        MINOR_RANK.. => " minor",
        _ => "",
    };
    format!("{side}{rank}{}", if column.grows { " grows" } else { "" })
}

fn heading(frame: &Frame<'_>, column: &Column, is_list: bool) -> Html {
    let listing = frame.app.listing().filter(|_| is_list);
    let Some((listing, order)) =
        listing.and_then(|listing| Some((listing, listing.order_of(&column.title)?)))
    else {
        return html! { th class=(classes(column)) scope="col" { (column.title) } };
    };
    let listed = frame.app.lists.of(listing);
    let is_current = listed.order == order;
    let sorted = Address {
        order: listing.orders()[order].to_owned(),
        is_reversed: is_current && !listed.reversed,
        ..frame.address.selecting(None)
    };
    html! {
        th class=(classes(column)) scope="col" aria-sort=[is_current.then_some("other")] {
            a href=(sorted) title={ "Sort by " (listing.orders()[order]) } { (column.title) }
        }
    }
}

fn row(frame: &Frame<'_>, table: &Table<'_>, row: usize, chosen: Option<usize>) -> Html {
    html! {
        tr.chosen[chosen == Some(row)] {
            @if chosen.is_some() {
                @let name = frame.app.row_name(row).unwrap_or_default();
                td.pick {
                    a href=(frame.address.selecting(Some(name.clone())))
                        aria-label={ "Select " (printable(&name)) }
                        aria-current=[(chosen == Some(row)).then_some("true")] {}
                }
            }
            @for (column, value) in table.columns.iter().zip((table.row)(row)) {
                td class=(classes(column)) { (cell(frame, &value)) }
            }
        }
    }
}

fn pager(address: &Address, page: usize, pages: usize) -> Html {
    let to = |page| Address { page: Some(page), ..address.selecting(None) };
    html! {
        nav.pager aria-label="Pages of the list" {
            @if page > 1 { a href=(to(1)) { "First" } a href=(to(page - 1)) rel="prev" { "Previous" } }
            span { "Page " (page) " of " (pages) }
            @if page < pages { a href=(to(page + 1)) rel="next" { "Next" } a href=(to(pages)) { "Last" } }
        }
    }
}
