//! Reads the paths that a source file names. It reads tokens, so that macros hide none.

use proc_macro2::{TokenStream, TokenTree};
use syn::UseTree;

/// Returns the paths in the text of a module. Those that begin with `self` or `super` are written
/// from `crate`. A field or method that follows a path is its last name.
pub fn named_in(module: &[String], text: &str) -> Vec<Vec<String>> {
    in_tokens(module, text.parse().expect("a source file has valid tokens"))
}

fn in_tokens(module: &[String], tokens: TokenStream) -> Vec<Vec<String>> {
    use TokenTree::{Group, Ident};
    let tokens: Vec<_> = tokens.into_iter().collect();
    let (mut rest, mut found) = (&tokens[..], Vec::new());
    loop {
        rest = match rest {
            [] => return found,
            [Ident(word), Ident(name), Group(body), rest @ ..] if word == "mod" => {
                found.extend(in_tokens(&child(module, name), body.stream()));
                rest
            }
            [Ident(word), Group(scope), rest @ ..] if word == "pub" && is_scope(scope) => rest,
            [Ident(word), rest @ ..] => {
                let end = || rest.iter().position(|one| is(one, ';')).unwrap_or(rest.len());
                if word == "use"
                    && let Ok(tree) = syn::parse2(rest[..end()].iter().cloned().collect())
                {
                    found.extend(leaves(&[], &tree).iter().map(|path| absolute(module, path)));
                    &rest[end()..]
                } else {
                    let (path, rest) = inline(word.to_string(), rest);
                    found.extend((path.len() > 1).then(|| absolute(module, &path)));
                    rest
                }
            }
            [Group(group), rest @ ..] => {
                found.extend(in_tokens(module, group.stream()));
                rest
            }
            [_, rest @ ..] => rest,
        };
    }
}

/// Returns whether the brackets after `pub` name a module, and are no tuple.
fn is_scope(brackets: &proc_macro2::Group) -> bool {
    brackets.stream().into_iter().next().is_some_and(|first| first.to_string() == "in")
}

fn is(token: &TokenTree, sign: char) -> bool {
    matches!(token, TokenTree::Punct(it) if it.as_char() == sign)
}

fn child(path: &[String], name: &impl ToString) -> Vec<String> {
    [path, &[name.to_string()]].concat()
}

/// Reads a path outside of an import. Returns the tokens after it, too.
fn inline(first: String, mut rest: &[TokenTree]) -> (Vec<String>, &[TokenTree]) {
    let mut path = vec![first];
    while let [a, b, TokenTree::Ident(name), later @ ..] = rest
        && is(a, ':')
        && is(b, ':')
    {
        path.push(name.to_string());
        rest = later;
    }
    if let [dot, TokenTree::Ident(name), ..] = rest
        && is(dot, '.')
        && path != ["self"]
    {
        path.push(name.to_string());
    }
    (path, rest)
}

fn leaves(path: &[String], tree: &UseTree) -> Vec<Vec<String>> {
    match tree {
        UseTree::Path(it) => leaves(&child(path, &it.ident), &it.tree),
        UseTree::Group(it) => it.items.iter().flat_map(|tree| leaves(path, tree)).collect(),
        UseTree::Name(it) => vec![child(path, &it.ident)],
        UseTree::Rename(it) => vec![child(path, &it.ident)],
        UseTree::Glob(_) => vec![child(path, &"*")],
    }
}

fn absolute(module: &[String], path: &[String]) -> Vec<String> {
    let mut whole = if matches!(&*path[0], "self" | "super") { module.to_vec() } else { vec![] };
    for name in path {
        match name.as_str() {
            "self" => {}
            "super" => drop(whole.pop()),
            _ => whole.push(name.clone()),
        }
    }
    whole
}

#[test]
fn paths_are_found_however_they_are_written() {
    for (code, wanted) in [
        ("use crate::{x::{self, Y as Z},\n w::*};", "crate::x crate::x::Y crate::w::*"),
        ("use super::{super::x, y};", "crate::x crate::a::y"),
        ("mod tests { use super::super::x; } use self::y;", "crate::a::x crate::a::b::y"),
        (
            "fn f(a: crate::X) { m!(0..super::y::<u8>(), $crate::z) }",
            "crate::X crate::a::y crate::z",
        ),
        ("fn f() -> impl T + use<> { crate::x(); }", "crate::x"),
        ("struct S(pub (crate::X, u8));", "crate::X"),
        ("fn f(&self) { ROWS\n.put(self.store) }", "ROWS::put"),
        ("/// [crate::x]\npub(in crate::a) const X: &str = \"crate::y\"; // crate::z", ""),
    ] {
        let found = named_in(&["crate", "a", "b"].map(str::to_owned), code);
        let found: Vec<_> = found.iter().map(|path| path.join("::")).collect();
        assert_eq!(found.join(" "), wanted, "{code}");
    }
}
