//! Reads source files.

use std::fs;
use std::path::{Path, PathBuf};

use quote::ToTokens;

/// Spaces that the printer of tokens writes and people do not, with their replacements.
const SPACING: [(&str, &str); 15] = [
    (" :: ", "::"),
    (" :", ":"),
    (" ,", ","),
    (" ;", ";"),
    (" <", "<"),
    ("< ", "<"),
    (" >", ">"),
    ("& ", "&"),
    ("$ ", "$"),
    ("? ", "?"),
    ("Fn (", "Fn("),
    ("FnMut (", "FnMut("),
    ("FnOnce (", "FnOnce("),
    ("fn (", "fn("),
    // The formatter adds a last comma when it breaks a line.
    (",>", ">"),
];

pub fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

pub fn parse(path: &Path) -> syn::File {
    syn::parse_file(&read(path)).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Returns the files with this extension below a folder, sorted. A missing folder has none.
pub fn files(folder: &Path, extension: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).into_iter().flatten() {
        let path = entry.expect("the folder can be listed").path();
        if path.is_dir() {
            found.extend(files(&path, extension));
        } else if path.extension().is_some_and(|own| own == extension) {
            found.push(path);
        }
    }
    found.sort();
    found
}

/// Returns the files of a Rust module and of the modules in it, without their tests. `module` is a
/// path below `root`, without the extension.
pub fn module_files(root: &Path, module: &str) -> Vec<PathBuf> {
    let folder = root.join(module);
    let is_test = |path: &Path| {
        let inner = path.strip_prefix(&folder).unwrap_or(path).with_extension("");
        inner.iter().any(|part| part == "tests" || part == "testing" || part == "fixture")
    };
    let mut found = files(&folder, "rs");
    found.retain(|path| !is_test(path));
    found.extend(Some(folder.with_extension("rs")).filter(|file| file.exists()));
    found
}

/// Returns code as one line.
pub fn text(code: &impl ToTokens) -> String {
    let printed = code.to_token_stream().to_string();
    SPACING.iter().fold(printed, |text, (from, to)| text.replace(from, to))
}

/// Returns whether one of the attributes is `wanted`, such as `cfg(test)`.
pub fn has(attributes: &[syn::Attribute], wanted: &str) -> bool {
    attributes.iter().any(|attribute| text(&attribute.meta).replace(' ', "") == wanted)
}

/// Returns the last name of a path.
pub fn last_name(path: &syn::Path) -> String {
    path.segments.last().map(|last| last.ident.to_string()).unwrap_or_default()
}

/// Returns the names in alphabetical order, for a line that allows no others.
pub fn only(names: impl IntoIterator<Item = String>) -> String {
    let mut names: Vec<_> = names.into_iter().collect();
    names.sort();
    format!("only {{{}}}", names.join(", "))
}
