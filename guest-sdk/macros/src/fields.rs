//! The named values that structs, variants and calls have in common.

use std::collections::BTreeMap;

use proc_macro2::TokenStream;
use quote::{format_ident, quote, quote_spanned};
use syn::ext::IdentExt;
use syn::spanned::Spanned;
use syn::{Attribute, DeriveInput, Error, Expr, ExprLit, Fields, Ident, Lit, Meta, Result, Type};

/// The maximum length of a name that clients see, in bytes.
const NAME_BYTES_MAX: usize = 64;

/// A field or an argument.
pub struct Field {
    pub ident: Ident,
    /// The name that clients see.
    pub name: String,
    /// The name that is stored.
    pub stored: String,
    pub doc: String,
    pub ty: Type,
}

impl Field {
    pub fn new(ident: &Ident, attributes: &[Attribute], ty: &Type) -> Result<Self> {
        let name = name(ident)?;
        let stored = first_name(attributes)?.unwrap_or_else(|| name.clone());
        Ok(Self { ident: ident.clone(), name, stored, doc: doc(attributes), ty: ty.clone() })
    }

    /// Returns a variable for the value, which hides no variable of the generated code.
    pub fn variable(&self) -> Ident {
        format_ident!("value_of_{}", self.name, span = self.ty.span())
    }

    /// Returns the expression that takes the value from `members`.
    pub fn take(&self, members: &TokenStream) -> TokenStream {
        let Self { name, ty, .. } = self;
        quote_spanned!(ty.span()=> #members.take::<#ty>(#name)?)
    }

    /// Returns the expression that decodes the value from `fields`.
    pub fn get(&self, fields: &TokenStream) -> TokenStream {
        let Self { stored, ty, .. } = self;
        quote_spanned!(ty.span()=> #fields.get::<#ty>(#stored)?)
    }
}

/// A variant of an enum.
pub struct Variant {
    pub ident: Ident,
    pub name: String,
    /// The name that is stored.
    pub stored: String,
    pub fields: Vec<Field>,
}

/// The kinds of types that the macros derive for.
pub enum Layout {
    Struct(Vec<Field>),
    /// A struct with one unnamed field.
    Wrapper(Box<Type>),
    Enum(Vec<Variant>),
}

impl Layout {
    pub fn of(item: &DeriveInput) -> Result<Self> {
        if !item.generics.params.is_empty() {
            return Err(Error::new_spanned(&item.generics, "write this type without parameters"));
        }
        match &item.data {
            syn::Data::Struct(it) => match &it.fields {
                Fields::Unnamed(one) if one.unnamed.len() == 1 => {
                    Ok(Self::Wrapper(one.unnamed[0].ty.clone().into()))
                }
                fields => named(fields).map(Self::Struct),
            },
            syn::Data::Enum(it) if !it.variants.is_empty() => {
                let variant = |it: &syn::Variant| {
                    let (ident, fields) = (it.ident.clone(), named(&it.fields)?);
                    let name = name(&ident)?;
                    let stored = first_name(&it.attrs)?.unwrap_or_else(|| name.clone());
                    Ok(Variant { name, stored, ident, fields })
                };
                let variants = it.variants.iter().map(variant).collect::<Result<Vec<_>>>()?;
                check_distinct(variants.iter().map(|it| (&it.stored, &it.ident)))?;
                Ok(Self::Enum(variants))
            }
            _ => Err(Error::new_spanned(&item.ident, "write a struct, or an enum with variants")),
        }
    }
}

fn named(fields: &Fields) -> Result<Vec<Field>> {
    let field = |field: &syn::Field| match &field.ident {
        Some(ident) => Field::new(ident, &field.attrs, &field.ty),
        None => Err(Error::new_spanned(field, "give this field a name: the name is its tag")),
    };
    let fields = fields.iter().map(field).collect::<Result<Vec<_>>>()?;
    check_distinct(fields.iter().map(|it| (&it.stored, &it.ident)))?;
    Ok(fields)
}

/// Refuses two fields or variants that would be stored under one name.
fn check_distinct<'a>(all: impl Iterator<Item = (&'a String, &'a Ident)>) -> Result<()> {
    let mut seen = BTreeMap::new();
    for (stored, ident) in all {
        if let Some(other) = seen.insert(stored, ident) {
            let message = format!(
                "`{other}` is stored as `{stored}` too; give the newer one an unused name with \
                 `#[renamed_from(..)]`"
            );
            return Err(Error::new_spanned(ident, message));
        }
    }
    Ok(())
}

/// Returns the name in the attribute `renamed_from`, if there is one.
pub fn first_name(attributes: &[Attribute]) -> Result<Option<String>> {
    const USAGE: &str = "write `#[renamed_from(name)]` once, with the first name that was stored";
    let mut found = attributes.iter().filter(|it| it.path().is_ident("renamed_from"));
    match (found.next(), found.next()) {
        (None, _) => Ok(None),
        (Some(one), None) => {
            let ident = one.parse_args_with(Ident::parse_any);
            name(&ident.map_err(|_| Error::new_spanned(one, USAGE))?).map(Some)
        }
        (_, Some(second)) => Err(Error::new_spanned(second, USAGE)),
    }
}

/// Returns the name of an item, which must be fit for URLs and generated clients.
pub fn name(ident: &Ident) -> Result<String> {
    let name = ident.unraw().to_string();
    if name.is_ascii() && name.len() <= NAME_BYTES_MAX {
        return Ok(name);
    }
    let message = format!("use at most {NAME_BYTES_MAX} letters of ASCII, digits and '_' here");
    Err(Error::new_spanned(ident, message))
}

/// Returns the text of the doc comments.
pub fn doc(attributes: &[Attribute]) -> String {
    let lines = attributes.iter().filter_map(|attribute| match &attribute.meta {
        Meta::NameValue(pair) if pair.path.is_ident("doc") => match &pair.value {
            Expr::Lit(ExprLit { lit: Lit::Str(line), .. }) => Some(line.value()),
            _ => None,
        },
        _ => None,
    });
    let lines = lines.map(|line| line.strip_prefix(' ').unwrap_or(&line).to_owned());
    lines.collect::<Vec<_>>().join("\n")
}

/// Returns the pattern that binds the [variable](Field::variable) of each field.
pub fn pattern(fields: &[Field]) -> TokenStream {
    let (idents, variables) =
        (fields.iter().map(|it| &it.ident), fields.iter().map(Field::variable));
    quote!({ #(#idents: #variables),* })
}

/// Returns the statement that appends the variables of the fields to `out`. They are references.
pub fn write(fields: &[Field]) -> TokenStream {
    let mut sorted: Vec<_> = fields.iter().collect();
    sorted.sort_by_key(|field| &field.stored);
    let pairs = sorted.into_iter().map(|field @ Field { stored, ty, .. }| {
        let variable = field.variable();
        quote_spanned!(ty.span()=> (#stored, <#ty as ::quorate_guest::Codec>::pack(#variable)))
    });
    quote!(::quorate_guest::service::StoredFields::write(&[#(#pairs),*], out);)
}
