//! Makes relations of the tables and indexes of a service.

use std::collections::BTreeMap;

use proc_macro2::{TokenStream, TokenTree};
use quote::{ToTokens, format_ident, quote, quote_spanned};
use syn::ext::IdentExt;
use syn::punctuated::Punctuated;
use syn::spanned::Spanned;
use syn::{
    Attribute, Error, Expr, ExprLit, GenericArgument, Ident, ItemConst, Lit, Meta, PathArguments,
    Result, Token, Type, parse_quote_spanned,
};

use crate::definitions::words;
use crate::fields::name;
use crate::fingerprints::hash;

/// A constant with the attribute `table`.
pub struct Table {
    constant: ItemConst,
    key: Vec<Ident>,
    visible: Option<Expr>,
    /// The calls that add its indexes to the relation.
    indexes: Vec<TokenStream>,
}

/// Returns the last word in the path of a type.
pub fn type_name(ty: &Type) -> Option<&Ident> {
    let Type::Path(path) = ty else { return None };
    Some(&path.path.segments.last()?.ident)
}

/// Returns a parameter of a generic type.
pub fn type_parameter(ty: &Type, position: usize) -> Option<&GenericArgument> {
    let Type::Path(path) = ty else { return None };
    let PathArguments::AngleBracketed(all) = &path.path.segments.last()?.arguments else {
        return None;
    };
    all.args.iter().nth(position)
}

/// Returns the name of a constant, which clients need not see.
pub fn plain_name(ident: &Ident) -> String {
    ident.unraw().to_string()
}

fn names(idents: &[Ident]) -> Result<Vec<String>> {
    idents.iter().map(name).collect()
}

/// Returns an item that compiles only if `key` has as many parts as `attribute` names.
fn parts_check(key: &GenericArgument, parts: usize, attribute: &Attribute) -> TokenStream {
    quote_spanned! {attribute.span()=>
        const _: () = ::core::assert!(
            <#key as ::quorate_guest::service::KeyColumns>::COLUMNS.len() == #parts,
            "name one column for each part of the key"
        );
    }
}

fn mentions(tokens: TokenStream, wanted: &Ident) -> bool {
    tokens.into_iter().any(|token| match token {
        TokenTree::Ident(ident) => ident == *wanted,
        TokenTree::Group(group) => mentions(group.stream(), wanted),
        _ => false,
    })
}

impl Table {
    /// Reads a table. Adds to `checks` what the compiler must verify.
    pub fn new(
        constant: &ItemConst,
        attribute: &Attribute,
        checks: &mut TokenStream,
    ) -> Result<Self> {
        const USAGE: &str = "name the parts of the key, as in `#[table(show, seat)]`";
        let options = attribute.parse_args_with(Punctuated::<Meta, Token![,]>::parse_terminated);
        let (mut key, mut visible) = (Vec::new(), None);
        for option in options.map_err(|_| Error::new_spanned(attribute, USAGE))? {
            match option {
                Meta::NameValue(pair) if pair.path.is_ident("visible") => {
                    visible = Some(pair.value)
                }
                Meta::Path(path) => key.push(path.require_ident()?.clone()),
                other => return Err(Error::new_spanned(other, USAGE)),
            }
        }
        let Some(key_type) = type_parameter(&constant.ty, 0) else {
            let message = "write the type as `Table<K, V>` or `IndexedTable<K, V>`";
            return Err(Error::new_spanned(&constant.ty, message));
        };
        checks.extend(parts_check(key_type, key.len(), attribute));
        Ok(Self { constant: constant.clone(), key, visible, indexes: Vec::new() })
    }

    /// Returns the names of the key's parts.
    pub fn key_names(&self) -> Result<Vec<String>> {
        names(&self.key)
    }

    /// Returns the name of the table and the hash of its function `visible`, if it has one.
    pub fn visibility(&self) -> Option<TokenStream> {
        let source = hash([&words(self.visible.as_ref()?)]);
        let name = plain_name(&self.constant.ident).to_ascii_lowercase();
        Some(quote!((#name, #source)))
    }

    /// Returns the expression of the relation.
    pub fn relation(&self) -> Result<TokenStream> {
        let Self { constant: ItemConst { ident, ty, .. }, indexes, .. } = self;
        let (name, key) = (name(ident)?.to_ascii_lowercase(), names(&self.key)?);
        let visible = self.visible.iter();
        Ok(quote_spanned! {ty.span()=>
            ::std::boxed::Box::new(
                __service::KeyedRelation::new(#name, &self::#ident, &[#(#key),*])
                    #(#indexes)* #(.visible(#visible))*
            )
        })
    }
}

/// Completes a constant with the attribute `index`, and adds it to its table. The macro writes the
/// function of the index, so that the index has exactly the columns for which SELECT uses it.
/// Returns the names of these columns.
pub fn add_index(
    constant: &mut ItemConst,
    attribute: &Attribute,
    tables: &mut [Table],
    checks: &mut TokenStream,
) -> Result<Vec<String>> {
    const USAGE: &str = "write `#[index(column)] const NAME: Index<K, V, I> = Index::new(tag);`";
    let usage = Error::new_spanned(&*constant, USAGE);
    let (ident, span) = (constant.ident.clone(), attribute.span());
    let (Expr::Call(call), Some(key)) = (&mut *constant.expr, type_parameter(&constant.ty, 2))
    else {
        return Err(usage);
    };
    let columns =
        attribute.parse_args_with(Punctuated::<Ident, Token![,]>::parse_separated_nonempty);
    let (Ok(columns), 1) = (columns, call.args.len()) else { return Err(usage) };
    let is_its_table = |table: &&mut Table| mentions(table.constant.expr.to_token_stream(), &ident);
    let Some(table) = tables.iter_mut().find(is_its_table) else {
        call.args.push(parse_quote_spanned!(span=> |_, _| ::core::option::Option::None));
        let message =
            format!("list this index in a `#[table]`: `IndexedTable::new(tag, &[&{ident}])`");
        return Err(Error::new_spanned(ident, message));
    };
    let parts: Vec<_> = table.key.iter().map(|part| format_ident!("_{part}")).collect();
    let value = |column: &Ident| match table.key.iter().position(|part| part == column) {
        Some(position) => parts[position].to_token_stream(),
        None => quote_spanned!(column.span()=> &_row.#column),
    };
    let values: Vec<_> = columns.iter().map(value).collect();
    let indexed = match &values[..] {
        [one] => quote_spanned!(span=> ::quorate_guest::service::IndexPart::part(#one)),
        all => quote!(::core::option::Option::Some((#(::core::clone::Clone::clone(#all)),*))),
    };
    let key_pattern = if let [one] = &parts[..] { quote!(#one) } else { quote!((#(#parts),*)) };
    call.args.push(parse_quote_spanned!(span=> |#key_pattern, _row| #indexed));
    checks.extend(parts_check(key, columns.len(), attribute));
    let names = names(&columns.into_iter().collect::<Vec<_>>())?;
    table.indexes.push(quote!(.indexed(&self::#ident, &[#(#names),*])));
    Ok(names)
}

/// The constants that have each tag.
#[derive(Default)]
pub struct Tags(BTreeMap<String, Ident>);

impl Tags {
    /// Refuses a table or index whose tag another one has. A migration that needs a second view of
    /// a table declares that constant inside its function.
    pub fn add(&mut self, constant: &ItemConst) -> Result<()> {
        let Expr::Call(call) = &*constant.expr else { return Ok(()) };
        let Some(Expr::Lit(ExprLit { lit: Lit::Int(tag), .. })) = call.args.first() else {
            return Ok(());
        };
        match self.0.insert(tag.base10_digits().to_owned(), constant.ident.clone()) {
            Some(other) => Err(Error::new_spanned(tag, format!("{other} has this tag too"))),
            None => Ok(()),
        }
    }
}
