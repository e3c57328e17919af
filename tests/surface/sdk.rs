//! Lists the public items of a crate, under the paths by which other crates reach them. Items can
//! move between private modules without a change of the list.

mod items;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use syn::{Item, UseTree};

use crate::Lines;
use crate::source::{self, has, last_name};

/// Macros whose calls define nothing to list.
const UNLISTED_MACROS: [&str; 3] = ["object", "thread_local", "word"];

/// Lists the items that the documentation shows of the library with this name and this `lib.rs`.
pub fn list(name: &str, lib: &Path) -> Lines {
    let sources = lib.parent().expect("a file is in a folder");
    let mut modules = Modules::default();
    modules.load(&[name.to_owned()], source::parse_shown(lib).items, sources);
    of_modules(name, &modules)
}

fn of_modules(name: &str, modules: &Modules) -> Lines {
    let mut public = Public::default();
    modules.export(&[name.to_owned()], name, &mut public);
    let mut unnamed = Vec::new();
    for (module, items) in &modules.0 {
        let is_private = |name: &str| {
            let steps: Vec<_> = name.split("::").map(str::to_owned).collect();
            let defined = modules.resolve(module, &steps, &mut Vec::new());
            defined.is_some_and(|path| !public.paths.contains(&path))
        };
        unnamed.extend(items.iter().flat_map(|item| items::unnamed(item, &is_private)));
    }
    let unnamed = unnamed.iter().map(|line| format!("{name} {line}"));
    public.lines.iter().cloned().chain(unnamed).map(|line| format!("sdk {line}")).collect()
}

/// The items of each module, by its path, which begins with the name of its crate.
#[derive(Default)]
struct Modules(BTreeMap<Vec<String>, Vec<Item>>);

/// The items that other crates can name.
#[derive(Default)]
struct Public {
    lines: Lines,
    /// The paths at which the items are defined.
    paths: BTreeSet<Vec<String>>,
}

/// The items of a module that an export takes.
#[derive(Clone, Copy)]
enum Wanted<'a> {
    AllBut(&'a [String]),
    One { own: &'a str, alias: &'a str },
}

fn child(path: &[String], name: &impl ToString) -> Vec<String> {
    [path, &[name.to_string()]].concat()
}

impl Modules {
    /// Adds a module and those in it. `folder` has the files of the latter.
    fn load(&mut self, path: &[String], mut items: Vec<Item>, folder: &Path) {
        items.retain(|item| match item {
            // Only the SDK's own macros use its glue.
            Item::Mod(it) => !has(&it.attrs, "cfg(test)") && it.ident != "glue",
            Item::Macro(it) => !UNLISTED_MACROS.contains(&last_name(&it.mac.path).as_str()),
            _ => true,
        });
        for item in &items {
            let Item::Mod(module) = item else { continue };
            let folder = folder.join(module.ident.to_string());
            let inner = match &module.content {
                Some((_, inner)) => inner.clone(),
                None => source::parse_shown(&folder.with_extension("rs")).items,
            };
            self.load(&child(path, &module.ident), inner, &folder);
        }
        self.0.insert(path.to_vec(), items);
    }

    /// Lists the public items of a module whose public path is `shown`.
    fn export(&self, path: &[String], shown: &str, public: &mut Public) {
        self.export_named(path, Wanted::AllBut(&[]), shown, public);
    }

    /// Works like [`export`](Self::export) for some of the items.
    fn export_named(&self, path: &[String], wanted: Wanted<'_>, shown: &str, public: &mut Public) {
        let alias = |name: &str| match wanted {
            Wanted::One { own, alias } => (own == name).then(|| alias.to_owned()),
            Wanted::AllBut(others) => others.iter().all(|it| it != name).then(|| name.to_owned()),
        };
        // A module's own names hide those that it gets by `*`.
        let mut hidden = self.names(path);
        let by_glob = match wanted {
            Wanted::One { own, .. } => hidden.iter().all(|it| it != own).then_some(wanted),
            Wanted::AllBut(others) => {
                hidden.extend_from_slice(others);
                Some(Wanted::AllBut(&hidden))
            }
        };
        for item in self.0[path].iter().filter(|item| items::is_public(item)) {
            if let Item::Use(import) = item {
                for (from, name, own) in leaves(&import.tree, &[]) {
                    let alias = if name == "*" { Some(own) } else { alias(&own) };
                    let Some(alias) = alias else { continue };
                    let one = Some(Wanted::One { own: &name, alias: &alias });
                    if let Some(module) = self.find(path, &from) {
                        let Some(next) = (if name == "*" { by_glob } else { one }) else {
                            continue;
                        };
                        self.export_named(&module, next, shown, public);
                    } else {
                        let from = from.join("::");
                        public.lines.insert(format!("{shown}::{alias} is {from}::{name}"));
                    }
                }
            } else if let Some(name) = items::name(item)
                && let Some(alias) = alias(&name)
            {
                let shown = format!("{shown}::{alias}");
                if let Item::Mod(_) = item {
                    self.export(&child(path, &name), &shown, public);
                }
                public.lines.extend(items::named(item).iter().map(|it| format!("{shown} {it}")));
                public.paths.insert(child(path, &name));
            }
        }
    }

    /// Returns the names that a module defines, or imports one by one.
    fn names(&self, path: &[String]) -> Vec<String> {
        let names = |item: &Item| match item {
            Item::Use(import) => leaves(&import.tree, &[]).into_iter().map(|(.., it)| it).collect(),
            item => Vec::from_iter(items::name(item)),
        };
        self.0[path].iter().flat_map(names).collect()
    }

    /// Returns the module that `steps` lead to from the module `from`, if it is loaded.
    fn find(&self, from: &[String], steps: &[String]) -> Option<Vec<String>> {
        self.resolve(from, steps, &mut Vec::new()).filter(|path| self.0.contains_key(path))
    }

    /// Returns the path at which this crate defines the type or module that `steps` name in the
    /// module `from`. `open` has the names that are being looked up, because imports form cycles.
    fn resolve(
        &self,
        from: &[String],
        steps: &[String],
        open: &mut Vec<Vec<String>>,
    ) -> Option<Vec<String>> {
        let mut path = from.to_vec();
        for step in steps {
            match step.as_str() {
                "crate" => path.truncate(1),
                "self" => {}
                "super" => path.truncate(path.len().saturating_sub(1)),
                _ => path = self.look_up(&path, step, open)?,
            }
        }
        Some(path)
    }

    /// Works like [`resolve`](Self::resolve) for one name.
    fn look_up(
        &self,
        module: &[String],
        name: &str,
        open: &mut Vec<Vec<String>>,
    ) -> Option<Vec<String>> {
        let (items, path) = (self.0.get(module)?, child(module, &name));
        let types = items.iter().filter(|item| !matches!(item, Item::Fn(_)));
        if types.filter_map(items::name).any(|own| own == name) {
            return Some(path);
        }
        if open.contains(&path) {
            return None;
        }
        open.push(path);
        let mut imports = items.iter().flat_map(|item| match item {
            Item::Use(import) => leaves(&import.tree, &[]),
            _ => Vec::new(),
        });
        let found = match imports.clone().find(|(.., alias)| alias == name) {
            Some((from, own, _)) => self.resolve(module, &child(&from, &own), open),
            None => imports.find_map(|(from, own, _)| {
                (own == "*").then(|| self.resolve(module, &child(&from, &name), open))?
            }),
        };
        open.pop();
        found
    }
}

/// Returns for each import the path of its module, its name there, and its name here.
fn leaves(tree: &UseTree, path: &[String]) -> Vec<(Vec<String>, String, String)> {
    let leaf = |name: String, alias: String| vec![(path.to_vec(), name, alias)];
    match tree {
        UseTree::Path(step) => leaves(&step.tree, &child(path, &step.ident)),
        UseTree::Group(group) => group.items.iter().flat_map(|tree| leaves(tree, path)).collect(),
        UseTree::Name(it) if it.ident == "self" => {
            let (name, parent) = path.split_last().expect("`self` follows a module");
            vec![(parent.to_vec(), name.clone(), name.clone())]
        }
        UseTree::Name(it) => leaf(it.ident.to_string(), it.ident.to_string()),
        UseTree::Rename(it) => leaf(it.ident.to_string(), it.rename.to_string()),
        UseTree::Glob(_) => leaf("*".to_owned(), "*".to_owned()),
    }
}

#[test]
fn only_changes_that_break_a_module_remove_a_line() {
    let list = |code: &str| {
        let (mut modules, file) = (Modules::default(), syn::parse_file(code).expect("it is valid"));
        modules.load(&["sdk".to_owned()], file.items, Path::new(""));
        of_modules("sdk", &modules)
    };
    for (before, after, breaks) in [
        ("pub fn f(a: u8) {}", "mod m { pub fn g(b: u8) {} } pub use m::g as f;", false),
        ("pub fn f(a: u8) {}", "pub fn f(a: u16) {}", true),
        ("pub fn f() {}", "mod m { pub fn f() {} } pub use m::*; pub fn f(a: u8) {}", true),
        ("pub fn f() {}", "mod m { pub fn f() {} }", true),
        ("pub struct S { pub a: u8 }", "pub struct S { pub a: u8, pub b: u8 }", true),
        ("pub struct S { pub a: u8 }", "pub struct S { pub a: u8, b: u8 }", true),
        ("pub struct S { a: u8 }", "pub struct S { b: u8, pub c: u8 }", false),
        ("pub enum E { A }", "pub enum E { A, B }", true),
        ("pub trait T { fn a(); }", "pub trait T { fn a(); fn b(); }", true),
        ("pub trait T { fn a(); }", "pub trait T { fn a(); fn b() {} }", false),
        ("pub trait T { fn a() {} }", "pub trait T { fn a(); }", true),
        ("#[derive(Clone)] pub struct S;", "pub struct S;", true),
        ("#[derive(Clone)] pub struct S;", "pub struct S; impl Clone for S {}", false),
        ("pub struct S; impl S { pub fn f() {} }", "pub struct S; impl S { fn f() {} }", true),
        ("struct S; impl S { pub fn f() {} }", "", false),
        ("pub struct S; mod m { struct S; impl S { pub fn f() {} } }", "pub struct S;", false),
        ("pub struct S; mod m { use super::*; impl S { pub fn f() {} } }", "pub struct S;", true),
        ("struct S; mod m { use crate::S; impl S { pub fn f() {} } }", "", false),
        ("#[macro_export] macro_rules! m { (a) => {}; }", "macro_rules! m { (a) => {}; }", true),
    ] {
        assert_eq!(!list(before).is_subset(&list(after)), breaks, "{before} to {after}");
    }
}
