//! Lists configuration keys, environment variables and metrics.

use std::path::Path;

use syn::visit::{self, Visit};

use crate::{Lines, source};

/// Beginnings of the names of environment variables.
const VARIABLES: [&str; 4] = ["QUORATE_", "STARROCKS_", "LOG_DIR", "PID_DIR"];
/// Beginnings of the names of metrics.
const METRICS: [&str; 3] = ["quorate_", "starrocks_fe_", "process_"];

pub fn list(root: &Path) -> Lines {
    let mut keys = Keys::default();
    for file in source::host_files(root, "config/keys") {
        keys.visit_file(&source::parse(&file));
    }
    let mut lines = keys.0;
    let code = [source::host_files(root, ""), source::module_files(root, "host/cli/src")];
    // The variables in `faults.rs` work only in the build for tests.
    for file in code.concat().iter().filter(|file| !file.ends_with("faults.rs")) {
        lines.extend(named("env", &VARIABLES, code_of(file).split('"')));
    }
    for script in source::files(&root.join("bin"), "sh") {
        lines.extend(named("env", &VARIABLES, source::read(&script).split(|c| !is_in_name(c))));
    }
    for file in source::host_files(root, "") {
        lines.extend(named("metric", &METRICS, code_of(&file).split('"')));
    }
    lines
}

/// Returns the lines of a file that the running program has.
fn code_of(file: &Path) -> String {
    let text = source::read(file);
    let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let runs = |line: &&str| !line.trim_start().starts_with("//") && !line.contains("env!(");
    code.lines().filter(runs).collect()
}

fn is_in_name(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

/// Returns a line for each of the texts that is a name with one of these beginnings.
fn named<'a>(kind: &str, beginnings: &[&str], texts: impl Iterator<Item = &'a str>) -> Lines {
    let names = texts.filter(|text| text.chars().all(is_in_name) && !text.ends_with('_'));
    let names = names.filter(|name| beginnings.iter().any(|first| name.starts_with(first)));
    names.map(|name| format!("{kind} {name}")).collect()
}

/// Collects names and aliases from the table of keys.
#[derive(Default)]
struct Keys(Lines);

impl Keys {
    fn add(&mut self, name: &syn::Expr) {
        if let syn::Expr::Lit(syn::ExprLit { lit: syn::Lit::Str(name), .. }) = name {
            self.0.insert(format!("key {}", name.value()));
        }
    }
}

impl<'a> Visit<'a> for Keys {
    /// A row of the table is a call with the type and the name.
    fn visit_expr_call(&mut self, call: &'a syn::ExprCall) {
        if let Some(name) = call.args.iter().nth(1) {
            self.add(name);
        }
        visit::visit_expr_call(self, call);
    }

    /// The other lists in the table are those of aliases.
    fn visit_expr_array(&mut self, list: &'a syn::ExprArray) {
        list.elems.iter().for_each(|alias| self.add(alias));
        visit::visit_expr_array(self, list);
    }
}
