//! Writes the form of an action.

use maud::{Html, html};
use walrus_admin_api::printable;
use walrusctl::actions::{Field, FieldKind};

use crate::{
    form::{Form, Input, ON, Row, advice},
    model::Model,
    web::address::Address,
};

/// A browser offers this many values for an input. Others can be typed.
const CHOICES_MAX: usize = 500;
/// With more fields than this, those that few users need are folded away.
const OPEN_FIELDS_MAX: usize = 4;

/// The name of the input that has the value of a field.
pub(crate) fn value_input(field: &Field) -> String {
    format!("value.{}", field.id)
}

/// The name of the input that has the part before the `=` of a pair.
pub(crate) fn name_input(field: &Field) -> String {
    format!("name.{}", field.id)
}

pub(crate) fn form(model: &Model, form: &Form, back: &Address) -> Html {
    let action = form.action;
    let is_common = |(at, field): &(usize, &Field)| {
        let is_used = form.value(&field.id).is_some() || form.mistake_in(field).is_some();
        *at < OPEN_FIELDS_MAX || field.is_required || is_used
    };
    let (common, rare): (Vec<_>, Vec<_>) = action.fields.iter().enumerate().partition(is_common);
    html! {
        form #action .panel.form method="post" action="/form" novalidate {
            h1.sentence { (action.action.title) }
            @if !action.explanation.is_empty() { p.dim { (action.explanation) } }
            @if let Some(mistake) = form.general_mistake() { p.error role="alert" { (printable(mistake)) } }
            input type="hidden" name="command" value=(action.name);
            input type="hidden" name="back" value=(back);
            @for (_, one) in common { (field(model, form, one)) }
            @if !rare.is_empty() {
                details.rare { summary { "More options" } @for (_, one) in rare { (field(model, form, one)) } }
            }
            .buttons {
                button.primary { "Show the plan" }
                a.button href=(back) { "Cancel" }
            }
            p.dim { (form.terms()) " The same in a shell:" }
            pre #same .command tabindex="0" { (walrus_admin_api::printable_lines(&form.command_line())) }
        }
    }
}

/// The values of a form as hidden inputs, for the way back from its plan. They lack a password.
pub(crate) fn hidden(form: &Form) -> Html {
    html! {
        input type="hidden" name="command" value=(form.action.name);
        @for row in form.rows.iter().filter(|row| row.field.kind != FieldKind::Password) {
            @if row.field.kind == FieldKind::Pair { input type="hidden" name=(name_input(row.field)) value=(row.name); }
            input type="hidden" name=(value_input(row.field)) value=(row.value);
        }
    }
}

fn field(model: &Model, form: &Form, field: &Field) -> Html {
    let rows = form.rows.iter().enumerate().filter(|(_, row)| row.field == field);
    let rows: Vec<(usize, &Row)> = rows.collect();
    let label = html! {
        label for={ "input-" (rows[0].0) } { (field.label) @if field.is_required { span.dim { " (required)" } } }
    };
    let is_switch = field.kind == FieldKind::Switch;
    html! {
        .field.switch[is_switch] {
            @if !is_switch { (label) }
            @for (at, row) in &rows { (inputs(model, form, *at, row)) }
            @if is_switch { (label) }
            @if field.is_repeated {
                button.another type="button" data-another hidden { "Add another" }
            }
            div id={ "about-" (field.id) } {
                @if !field.hint.is_empty() { p.dim.sentence { (field.hint) } }
                @if let Some(mistake) = form.mistake_in(field) { p.error.sentence role="alert" { (printable(mistake)) } }
            }
        }
    }
}

/// The inputs of the row with the index `at`.
fn inputs(model: &Model, form: &Form, at: usize, row: &Row) -> Html {
    let field = row.field;
    let id = format!("input-{at}");
    let name = value_input(field);
    let about = format!("about-{}", field.id);
    let is_invalid = form.mistake_in(field).map(|_| "true");
    let has_focus = form.focus.row == at;
    let present = advice::present_value(model, form, row);
    let is_first = at == 0 || form.rows[at - 1].field != field;
    let further = if is_first { None } else { Some(format!("{}, one more", field.label)) };
    // An input drops line ends, which the key or a header of a copied record may have.
    let has_lines = row.value.contains('\n');
    match &field.kind {
        FieldKind::Switch => html! {
            input id=(id) type="checkbox" name=(name) value=(ON) checked[!row.value.is_empty()] aria-describedby=(about);
        },
        FieldKind::Choice(choices) => html! {
            select id=(id) name=(name) aria-describedby=(about) aria-invalid=[is_invalid] {
                option value="" { (present.unwrap_or_default()) }
                @for choice in choices { option selected[choice.eq_ignore_ascii_case(&row.value)] { (choice) } }
            }
        },
        // A browser drops the first line end of a text area.
        FieldKind::Text | FieldKind::Line if field.kind == FieldKind::Text || has_lines => html! {
            textarea id=(id) name=(name) rows="9" spellcheck="false" autocapitalize="none" autofocus[has_focus]
                aria-describedby=(about) aria-invalid=[is_invalid] { "\n" (row.value) }
        },
        FieldKind::Password => html! {
            input id=(id) type="password" name=(name) autocomplete="new-password" placeholder=[present] aria-describedby=(about);
        },
        FieldKind::Line | FieldKind::Text => html! {
            .entry {
                input id=(id) name=(name) value=(row.value) list={ "values-" (at) } placeholder=[present] aria-label=[further]
                    autocomplete="off" autocapitalize="none" spellcheck="false" autofocus[has_focus]
                    aria-describedby=(about) aria-invalid=[is_invalid];
                (choices(model, form, at, Input::Value))
            }
        },
        FieldKind::Pair => html! {
            .entry.pair {
                input id=(id) name=(name_input(field)) value=(row.name) list={ "names-" (at) } placeholder="name" aria-label=[further]
                    autocomplete="off" autocapitalize="none" spellcheck="false";
                @let label = format!("Value of {}", if row.name.is_empty() { "this name" } else { &row.name });
                @if has_lines {
                    textarea name=(name) rows="4" spellcheck="false" aria-label=(label) { "\n" (row.value) }
                } @else {
                    input id={ "value-" (at) } name=(name) value=(row.value) list={ "values-" (at) }
                        placeholder=(present.as_deref().unwrap_or("value")) aria-label=(label)
                        autocomplete="off" autocapitalize="none" spellcheck="false" autofocus[has_focus]
                        aria-describedby=(about) aria-invalid=[is_invalid];
                }
                small.dim id={ "meaning-" (at) } { (advice::meaning(row).unwrap_or_default()) }
                (choices(model, form, at, Input::Name))
                (choices(model, form, at, Input::Value))
            }
        },
    }
}

fn choices(model: &Model, form: &Form, at: usize, input: Input) -> Html {
    let kind = if input == Input::Name { "names" } else { "values" };
    html! {
        datalist id={ (kind) "-" (at) } {
            @for choice in advice::choices(model, form, &form.rows[at], input).iter().take(CHOICES_MAX) {
                option value=(choice.value) { (printable(&choice.about)) }
            }
        }
    }
}
