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
    parse_text(path, &read(path))
}

/// Works like [`parse`], but makes each item private that the documentation hides.
pub fn parse_shown(path: &Path) -> syn::File {
    parse_shown_text(path, &read(path))
}

fn parse_shown_text(path: &Path, text: &str) -> syn::File {
    let mut is_hidden = false;
    let shown = |line: &str| {
        let code = line.trim_start();
        if code.starts_with(['#', '/']) {
            is_hidden |= code.starts_with("#[doc(hidden)]");
            return line.to_owned();
        }
        let is_private = std::mem::take(&mut is_hidden);
        code.strip_prefix("pub ").filter(|_| is_private).unwrap_or(line).to_owned()
    };
    let mut file = parse_text(path, &text.lines().map(shown).collect::<Vec<_>>().join("\n"));
    file.items.iter_mut().for_each(drop_hidden_members);
    file
}

/// Removes the methods of a hidden `impl`, the hidden members that a trait provides, and the hidden
/// variants that no `match` must name.
fn drop_hidden_members(item: &mut syn::Item) {
    match item {
        syn::Item::Impl(block) if has(&block.attrs, "doc(hidden)") => block.items.clear(),
        syn::Item::Trait(declared) => declared.items.retain(|member| match member {
            syn::TraitItem::Fn(it) => it.default.is_none() || !has(&it.attrs, "doc(hidden)"),
            syn::TraitItem::Const(it) => it.default.is_none() || !has(&it.attrs, "doc(hidden)"),
            _ => true,
        }),
        syn::Item::Enum(declared) if has(&declared.attrs, "non_exhaustive") => {
            let variants = std::mem::take(&mut declared.variants).into_iter();
            declared.variants = variants.filter(|it| !has(&it.attrs, "doc(hidden)")).collect();
        }
        _ => {}
    }
}

fn parse_text(path: &Path, text: &str) -> syn::File {
    syn::parse_file(text).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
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
///
/// # Panics
/// If there is no such file: a module that has moved must not drop out of a list unseen.
pub fn module_files(root: &Path, module: &str) -> Vec<PathBuf> {
    let found = files_of_module(root, module);
    assert!(!found.is_empty(), "{} has no {module}", root.display());
    found
}

/// Works like [`module_files`] for a module of the host, in whichever of its crates. The empty
/// path names all modules.
pub fn host_files(root: &Path, module: &str) -> Vec<PathBuf> {
    let host = root.join("host");
    let layers = fs::read_dir(host.join("layers")).expect("the host has layers");
    let layers = layers.map(|entry| entry.expect("the folder can be listed").path());
    let crates = layers.chain([host.join("refusal"), host]);
    let found: Vec<_> = crates.flat_map(|it| files_of_module(&it.join("src"), module)).collect();
    assert!(!found.is_empty(), "the host has no module {module}");
    found
}

fn files_of_module(root: &Path, module: &str) -> Vec<PathBuf> {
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

#[test]
#[should_panic(expected = "the host has no module moved_away")]
fn a_pattern_that_matches_no_file_fails() {
    host_files(&crate::workspace(), "moved_away");
}

#[test]
fn a_hidden_variant_is_promised_only_if_a_match_must_name_it() {
    let variants = |attribute: &str| {
        let code = format!("{attribute}\npub enum E {{\nShown,\n#[doc(hidden)]\nHidden,\n}}");
        let file = parse_shown_text(Path::new(""), &code);
        let [syn::Item::Enum(declared)] = file.items.as_slice() else { panic!("it has one enum") };
        Vec::from_iter(declared.variants.iter().map(|variant| variant.ident.to_string()))
    };
    assert_eq!(variants("#[non_exhaustive]"), ["Shown"]);
    assert_eq!(variants(""), ["Shown", "Hidden"]);
}
