//! Reads the text of a JSON Schema and of its imports.

use super::{
    compile::compile,
    resolve::{File, resolve},
    unchecked,
};
use crate::{
    Import, Model, Parsed,
    budget::Budget,
    fault::Fault,
    ordered::{self, Ordered},
    rounding::may_be_rounded,
    text_bytes,
};

pub(crate) fn parse(text: &str, imports: &[Import], budget: &Budget) -> Result<Parsed, Fault> {
    let mut root = read_file(text)?;
    let print = ordered::print(&root)?;
    // Sorted keys also give the model an order that does not depend on the text.
    root.sort();
    let normal = ordered::print(&root)?;

    let mut files = vec![File { name: "", root }];
    for import in imports {
        let mut root = read_file(&import.text)?;
        root.sort();
        files.push(File { name: &import.name, root });
    }
    let resolution = resolve(&files, budget)?;
    let mut compiled = compile(&files[0].root, &resolution)?;
    compiled.unchecked.extend(files.iter().filter_map(File::unknown_dialect));
    compiled.schema.may_be_rounded =
        may_be_rounded(text) && imports.iter().all(|import| may_be_rounded(&import.text));
    Ok(Parsed {
        print,
        normal,
        flaw: resolution.flaw,
        unchecked: unchecked::sentences(&compiled.unchecked),
        bytes: text_bytes(text, imports),
        model: Model::Json(compiled.schema),
    })
}

/// Editors on Windows begin a file with a byte-order mark.
pub(crate) fn read_file(text: &str) -> Result<Ordered, Fault> {
    ordered::parse(text.strip_prefix('\u{feff}').unwrap_or(text))
}
