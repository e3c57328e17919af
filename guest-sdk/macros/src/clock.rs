//! Finds the queries that take a `&Context`, and surely do not read its time.
//!
//! The host runs a watched query again each second if that has fetched its context. The time is a
//! plain field, so only the source shows whether a query reads it. In doubt, the query does.

use std::cell::OnceCell;
use std::path::PathBuf;

use syn::{FnArg, Item, ItemFn, Pat, Type};

use crate::definitions::words;
use crate::source_files;
use crate::tables::type_name;

/// The members of `Context` that tell nothing about the time.
const TIMELESS_MEMBERS: [&str; 13] = [
    "caller",
    "claim",
    "find_role",
    "find_user",
    "inactive_roles",
    "index",
    "lsn",
    "may",
    "name_of",
    "schema",
    "seed",
    "uuid",
    "valid_until",
];
/// The number of functions through which a context is followed. It also ends a recursion.
const DEPTH_MAX: usize = 8;

/// The functions to which a query may pass its context. Names are not resolved, so all functions
/// with one name count.
#[derive(Default)]
pub struct Helpers {
    of_service: Vec<ItemFn>,
    crate_folder: Option<PathBuf>,
    /// Read at the first need, because parsing a large crate for each service takes minutes.
    of_crate: OnceCell<Vec<ItemFn>>,
}

impl Helpers {
    /// Takes the items of a service's `mod`, which stands in no file if another macro has made it.
    pub fn new(items: &[Item], crate_folder: Option<PathBuf>) -> Self {
        Self { of_service: functions(items), crate_folder, of_crate: OnceCell::new() }
    }

    fn named(&self, name: &str) -> Vec<&ItemFn> {
        let of_crate = self.of_crate.get_or_init(|| {
            let files = self.crate_folder.iter().flat_map(|folder| source_files::read(folder));
            files.flat_map(|file| functions(&file.items)).collect()
        });
        self.of_service.iter().chain(of_crate).filter(|it| it.sig.ident == name).collect()
    }

    /// Returns whether a function takes a `&Context`, and never reads the time in it.
    pub fn ignores_clock(&self, function: &ItemFn) -> bool {
        self.ignores_clock_within(function, DEPTH_MAX)
    }

    fn ignores_clock_within(&self, function: &ItemFn, depth: usize) -> bool {
        let contexts: Vec<_> = function.sig.inputs.iter().filter_map(context_pattern).collect();
        let body = words(&function.block);
        let is_timeless = |pattern: &&Pat| match pattern {
            Pat::Wild(_) => true,
            Pat::Ident(named) => {
                let mut places = (0..body.len()).filter(|at| named.ident == body[*at]);
                places.all(|at| self.is_timeless_use(&body[..at], &body[at + 1..], depth))
            }
            _ => false,
        };
        depth > 0 && !contexts.is_empty() && contexts.iter().all(is_timeless)
    }

    /// Returns whether the context between two pieces of code cannot give its time away.
    fn is_timeless_use(&self, before: &[String], after: &[String], depth: usize) -> bool {
        if let [dot, member, ..] = after
            && dot == "."
        {
            return TIMELESS_MEMBERS.contains(&member.as_str());
        }

        let Some(name) = called_function(before) else { return false };
        let helpers = self.named(name);
        !helpers.is_empty() && helpers.iter().all(|it| self.ignores_clock_within(it, depth - 1))
    }
}

/// Returns the functions among some items, and those in their `mod`s.
fn functions(items: &[Item]) -> Vec<ItemFn> {
    let of_item = |item: &Item| match item {
        Item::Fn(function) => vec![function.clone()],
        Item::Mod(module) => module.content.iter().flat_map(|(_, it)| functions(it)).collect(),
        _ => Vec::new(),
    };
    items.iter().flat_map(of_item).collect()
}

/// Returns the pattern of a parameter that has the type `&Context`.
fn context_pattern(input: &FnArg) -> Option<&Pat> {
    let FnArg::Typed(typed) = input else { return None };
    let Type::Reference(reference) = &*typed.ty else { return None };
    type_name(&reference.elem).is_some_and(|name| name == "Context").then_some(&*typed.pat)
}

/// Returns the name of the function within whose arguments some code ends, unless it is a method.
fn called_function(code: &[String]) -> Option<&str> {
    let mut nesting = 0;
    let opening = code.iter().rposition(|word| {
        match word.as_str() {
            ")" | "]" | "}" => nesting += 1,
            "(" | "[" | "{" => nesting -= 1,
            _ => {}
        }
        nesting < 0
    })?;
    match &code[..=opening] {
        [.., before, name, bracket] if before != "." && bracket == "(" => Some(name),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use syn::parse_quote;

    use super::*;

    #[test]
    fn a_query_ignores_the_clock_only_if_its_context_cannot_reach_code_that_reads_it() {
        let items = [parse_quote! {
            mod helpers {
                fn check(it: &Context) -> bool { it.may("OPERATE") }
                fn checked(id: u32, it: &Context) -> bool { id > 0 && check(it) }
                fn now(it: &Context) -> u64 { it.time_us }
                fn again(it: &Context) -> u64 { again(it) }
                fn generic(it: impl Clock) -> u64 { it.now() }
            }
        }];
        let helpers = Helpers::new(&items, None);
        for (body, ignores_clock) in [
            ("context.caller.id == row.time_us", true),
            ("helpers::checked(ids[0], context)", true),
            ("context.time_us", false),
            ("context.clone().time_us", false),
            ("check(context) && now(context) > 0", false),
            ("let copy = context; copy.time_us", false),
            ("row.check(context)", false),
            ("check(&[context])", false),
            ("again(context)", false),
            ("generic(context)", false),
            ("of_another_crate(context)", false),
        ] {
            let query = syn::parse_str(&format!("fn query(context: &Context) {{ {body} }}"));
            assert_eq!(helpers.ignores_clock(&query.expect("it is Rust")), ignores_clock, "{body}");
        }
    }
}
