//! Shows the plan of a change: its effects, warnings and refusals.

use walrus_admin_api::{ApiError, printable};

use crate::{failure::Failure, out::Console};

/// Fails with the first refusal of a plan, if it has any.
pub(super) fn refused(refusals: &[ApiError]) -> Result<(), Failure> {
    match refusals.first() {
        Some(first) => Err(first.clone().into()),
        None => Ok(()),
    }
}

/// Shows the effects and warnings of a plan.
pub(super) fn print_plan(console: &Console, effects: &[String], warnings: &[String]) {
    for effect in effects {
        console.note(format_args!("  {}", printable(effect)));
    }
    for warning in warnings {
        console.note(format_args!("  warning: {}", printable(warning)));
    }
}
