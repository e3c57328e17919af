//! Collects what the items of a service say about its store: all tables, the functions of their
//! indexes, and conversions.

use proc_macro2::TokenStream;
use quote::{ToTokens, quote, quote_spanned};
use syn::parse::ParseStream;
use syn::spanned::Spanned;
use syn::{Attribute, Error, Expr, Ident, ItemConst, ItemFn, Result, Token};

use crate::fields::first_name;
use crate::tables::{plain_name, type_name, type_parameter};

/// The expressions of the lists in `service::Declarations`.
#[derive(Default)]
pub struct Store {
    tables: Vec<TokenStream>,
    indexes: Vec<TokenStream>,
    conversions: Vec<TokenStream>,
}

/// Returns the attributes under which the compiler keeps an item.
fn conditions(attributes: &[Attribute]) -> impl Iterator<Item = &Attribute> {
    attributes.iter().filter(|attribute| attribute.path().is_ident("cfg"))
}

impl Store {
    /// Adds a constant, in case that it is a table. `key` has the names from `#[table]`.
    pub fn add_table(&mut self, constant: &mut ItemConst, key: &[String]) -> Result<()> {
        let ident = &constant.ident;
        let first_name = first_name(&constant.attrs)?.unwrap_or_else(|| plain_name(ident));
        constant.attrs.retain(|attribute| !attribute.path().is_ident("renamed_from"));
        if ident == "_" {
            return Ok(());
        }
        let name = plain_name(ident).to_ascii_lowercase();
        let first_name = first_name.to_ascii_lowercase();
        let conditions = conditions(&constant.attrs);
        self.tables.push(quote! {
            #(#conditions)*
            __service::Constant(self::#ident).declared(__service::TableNames {
                name: #name,
                first_name: #first_name,
                key: &[#(#key),*],
            })
        });
        Ok(())
    }

    /// Adds a constant, if it is an index. `columns` has the names from `#[index]`.
    pub fn add_index(&mut self, constant: &ItemConst, columns: Option<&[String]>) {
        let is_index = type_name(&constant.ty).is_some_and(|name| name == "Index");
        if !is_index || type_parameter(&constant.ty, 2).is_none() {
            return;
        }
        let source = constant.expr.to_token_stream().to_string().replace(char::is_whitespace, "");
        let function = match columns {
            Some(columns) => quote!(Columns(&[#(#columns),*])),
            None => quote!(Source(#source)),
        };
        let ident = &constant.ident;
        let conditions = conditions(&constant.attrs);
        self.indexes.push(quote! {
            #(#conditions)*
            (__sdk::Indexing::range(&self::#ident).0[0], __service::IndexFunction::#function)
        });
    }

    /// Adds a function with the attribute `convert`.
    pub fn add_conversion(&mut self, function: &ItemFn, attribute: &Attribute) -> Result<()> {
        const USAGE: &str = "write `#[convert(TABLE, from = 1)]` with the schema of the old rows, on \
                             `fn(row: Old) -> New` or `fn(key: OldKey, row: Old) -> (Key, New)`";
        let options = |input: ParseStream<'_>| {
            let table: Ident = input.parse()?;
            input.parse::<Token![,]>()?;
            let word: Ident = input.parse()?;
            input.parse::<Token![=]>()?;
            let schema: Expr = input.parse()?;
            if word == "from" { Ok((table, schema)) } else { Err(input.error(USAGE)) }
        };
        let usage = || Error::new_spanned(attribute, USAGE);
        let (table, schema) = attribute.parse_args_with(options).map_err(|_| usage())?;
        let constructor = match function.sig.inputs.len() {
            1 => quote!(of_rows),
            2 => quote!(of_entries),
            _ => return Err(usage()),
        };
        let ident = &function.sig.ident;
        self.conversions.push(quote_spanned! {function.sig.span()=>
            __service::Conversion::#constructor(
                __service::Constant(self::#table).rows(), #schema, self::#ident,
            )
        });
        Ok(())
    }

    /// Returns the expression of the type `service::Declarations`.
    pub fn declarations(&self, schema: &TokenStream, migrate: Option<TokenStream>) -> TokenStream {
        let Self { tables, indexes, conversions } = self;
        let migrate = match migrate {
            Some(function) => quote!(::core::option::Option::Some(#function)),
            None => quote!(::core::option::Option::None),
        };
        quote! {
            __service::Declarations {
                schema: #schema,
                tables: || {
                    #[allow(unused_imports)]
                    use __service::NoTable as _;
                    let all: ::std::vec::Vec<::core::option::Option<_>> = ::std::vec![#(#tables),*];
                    all.into_iter().flatten().collect()
                },
                indexes: || ::std::vec![#(#indexes),*],
                conversions: || ::std::vec![#(#conversions),*],
                migrate: #migrate,
            }
        }
    }
}
