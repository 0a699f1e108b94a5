//! Restores from the address of a page what is selected there, for a request that acts on it.

use std::time::{Duration, Instant};

use super::{
    address::Address,
    pages,
    records::{self, NoRecords},
    visitor::Visitor,
};
use crate::{app::App, place::Location};

/// Such a request waits this long for data, because no script asks again.
const PATIENCE: Duration = Duration::from_secs(15);

#[derive(Debug, thiserror::Error)]
pub(super) enum SelectionError {
    #[error(
        "The selected row is gone, or cannot be read now. Reload the page and select it again."
    )]
    Gone,
    #[error(transparent)]
    Records(#[from] NoRecords),
}

/// A console with the data of a page and with its row selected, so that [`App::chosen_record`],
/// [`App::chosen_config`] and [`App::chosen_subject`] say the same as in a terminal. A record that is
/// no longer among the newest is read from its offset.
pub(super) fn restore(address: &Address, visitor: &Visitor) -> Result<App, SelectionError> {
    let deadline = Instant::now() + PATIENCE;
    let mut app = visitor.present(deadline);
    pages::open(&mut app, address);
    if let Location::Topic(_) | Location::Records(_) = address.link.place {
        if records::load(&mut app, address, visitor, false, deadline)? {
            return Ok(app);
        }
        let link = records::lasting_link(address).ok_or(SelectionError::Gone)?;
        return restore(&Address::of(link), visitor);
    }
    pages::read_configs(&mut app, visitor, deadline);
    let details = app.details();
    visitor.fill(&mut app, &details, deadline);
    if pages::select(&mut app, address) { Ok(app) } else { Err(SelectionError::Gone) }
}
