//! Replaces calls of this workspace's macros by the types that they define.

use proc_macro2::TokenTree;
use quote::quote;
use syn::Item;

use crate::source::last_name;

/// Returns the item that stands for `item` in a list, or `None` if it defines nothing to list.
pub fn expand(item: Item) -> Option<Item> {
    let Item::Macro(call) = &item else { return Some(item) };
    let tokens: Vec<_> = call.mac.tokens.clone().into_iter().collect();
    let code = match (last_name(&call.mac.path).as_str(), tokens.as_slice()) {
        ("keywords", [about @ .., name, variants]) => quote!(#(#about)* pub enum #name #variants),
        ("number", [.., name]) => quote!(pub struct #name(pub u64);),
        ("digest", [.., name]) => quote!(pub struct #name(pub [u8; 32]);),
        ("reasons", rows) => {
            // Each row has two names: the variant, and its error code.
            let names = rows.iter().filter(|it| matches!(it, TokenTree::Ident(_))).step_by(2);
            quote!(pub enum Reason { #(#names),* })
        }
        ("bindgen" | "export" | "object" | "optional" | "word", _) => return None,
        ("task_local" | "thread_local", _) => return None,
        _ => return Some(item),
    };
    Some(syn::parse2(code).expect("the call has the form that its macro takes"))
}
