//! Derives `Data`.

use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::spanned::Spanned;
use syn::{DeriveInput, Error, Result, Type};

use crate::fields::{Field, Layout, Variant, doc, name, pattern};

/// The bodies of the required methods of `Data`, and the other items of an implementation.
struct Methods {
    shape: TokenStream,
    write: TokenStream,
    read: TokenStream,
    others: TokenStream,
}

pub fn expand(item: &DeriveInput) -> Result<TokenStream> {
    let (ident, name, doc) = (&item.ident, name(&item.ident)?, doc(&item.attrs));
    let named = |methods: Methods| {
        let kind = methods.shape;
        let shape = quote!(types.define::<Self>(#name, #doc, |types| { let _ = types; #kind }));
        Methods { shape, ..methods }
    };
    let Methods { shape, write, read, others } = match Layout::of(item)? {
        Layout::Wrapper(ty) => of_wrapper(&ty),
        Layout::Struct(fields) => named(of_struct(&fields)),
        Layout::Enum(all) if all.iter().all(|it| it.fields.is_empty()) => named(of_choice(&all)),
        Layout::Enum(all) => named(of_variants(&all)?),
    };
    Ok(quote! {
        const _: () = {
            use ::quorate_guest::{api as __api, service as __service};

            #[automatically_derived]
            impl __service::Data for #ident {
                fn shape(types: &mut __service::Types) -> __api::Shape {
                    #shape
                }

                fn write_json(&self, out: &mut ::std::string::String) {
                    #write
                }

                fn read_json(
                    json: __service::Json,
                ) -> ::core::result::Result<Self, __service::Mismatch> {
                    #read
                }

                #others
            }
        };
    })
}

fn as_data(ty: &Type) -> TokenStream {
    quote_spanned!(ty.span()=> <#ty as ::quorate_guest::Data>)
}

fn of_wrapper(ty: &Type) -> Methods {
    let inner = as_data(ty);
    Methods {
        shape: quote!(#inner::shape(types)),
        write: quote!(#inner::write_json(&self.0, out)),
        read: quote!(#inner::read_json(json).map(Self)),
        others: quote! {
            const COLUMN: ::quorate_guest::ColumnType = #inner::COLUMN;
            const TAKES_NULL: bool = #inner::TAKES_NULL;

            fn json_of_literal(literal: __service::Json) -> __service::Json {
                #inner::json_of_literal(literal)
            }

            fn cell(&self) -> ::quorate_guest::Value {
                #inner::cell(&self.0)
            }
        },
    }
}

fn of_struct(fields: &[Field]) -> Methods {
    let (pattern, described, written) = (pattern(fields), describe(fields), write(fields));
    let read = read(&quote!(Self), fields);
    let (names, idents) = (fields.iter().map(|it| &it.name), fields.iter().map(|it| &it.ident));
    let types: Vec<_> = fields.iter().map(|field| as_data(&field.ty)).collect();
    let positions = 0..fields.len();
    // A result needs at least one column.
    let row = (!fields.is_empty()).then(|| {
        quote! {
            fn columns() -> ::std::vec::Vec<::quorate_guest::Column> {
                ::std::vec![#(::quorate_guest::Column::new(#names, #types::COLUMN)),*]
            }

            fn cells(
                &self,
                __is_used: &dyn ::core::ops::Fn(usize) -> bool,
            ) -> ::std::vec::Vec<::quorate_guest::Value> {
                ::std::vec![#(if __is_used(#positions) {
                    #types::cell(&self.#idents)
                } else {
                    ::quorate_guest::Value::Null
                }),*]
            }
        }
    });
    Methods {
        shape: quote!(__api::TypeKind::Struct(#described)),
        write: quote!(let Self #pattern = self; __service::Object::begin(out) #written),
        read: quote!(let members = &mut __service::Members::of(json)?; #read),
        others: row.unwrap_or_default(),
    }
}

fn of_choice(variants: &[Variant]) -> Methods {
    let names: Vec<_> = variants.iter().map(|variant| &variant.name).collect();
    let idents: Vec<_> = variants.iter().map(|variant| &variant.ident).collect();
    let (positions, name) =
        (0..names.len(), quote!(match self { #(Self::#idents {} => #names),* }));
    Methods {
        shape: quote!(__api::TypeKind::Choice(::std::vec![#(#names.into()),*])),
        write: quote!(__api::write_json_text(#name, out)),
        read: quote! {
            match __service::choice(&json, &[#(#names),*])? {
                #(#positions => ::core::result::Result::Ok(Self::#idents {}),)*
                _ => ::core::unreachable!(),
            }
        },
        others: quote! {
            const COLUMN: ::quorate_guest::ColumnType = ::quorate_guest::ColumnType::Text;

            fn cell(&self) -> ::quorate_guest::Value {
                ::quorate_guest::Value::from(#name)
            }
        },
    }
}

fn of_variants(variants: &[Variant]) -> Result<Methods> {
    if let Some(field) = variants.iter().flat_map(|it| &it.fields).find(|it| it.name == "type") {
        let message = "rename this field: in JSON, the member `type` names the variant";
        return Err(Error::new_spanned(&field.ident, message));
    }
    let names: Vec<_> = variants.iter().map(|variant| &variant.name).collect();
    let described = variants.iter().map(|variant| describe(&variant.fields));
    let written = variants.iter().map(|Variant { ident, name, fields, .. }| {
        let (pattern, written) = (pattern(fields), write(fields));
        quote!(Self::#ident #pattern => __service::Object::of_variant(out, #name) #written)
    });
    let read = variants.iter().enumerate().map(|(position, Variant { ident, fields, .. })| {
        let read = read(&quote!(Self::#ident), fields);
        quote!(#position => { #read })
    });
    Ok(Methods {
        shape: quote!(__api::TypeKind::Variants(::std::vec![#((#names.into(), #described)),*])),
        write: quote!(match self { #(#written),* }),
        read: quote! {
            let members = &mut __service::Members::of(json)?;
            match members.take_variant(&[#(#names),*])? {
                #(#read)*
                _ => ::core::unreachable!(),
            }
        },
        others: TokenStream::new(),
    })
}

fn describe(fields: &[Field]) -> TokenStream {
    let described = fields.iter().map(|Field { name, doc, ty, .. }| {
        let ty = as_data(ty);
        quote!(__service::field(#name, #doc, #ty::shape(types)))
    });
    quote!(::std::vec![#(#described),*])
}

/// Returns the calls that follow the beginning of an object.
fn write(fields: &[Field]) -> TokenStream {
    let (names, variables) = (fields.iter().map(|it| &it.name), fields.iter().map(Field::variable));
    quote!(#(.member(#names, #variables))*.end())
}

fn read(constructor: &TokenStream, fields: &[Field]) -> TokenStream {
    let (names, idents) = (fields.iter().map(|it| &it.name), fields.iter().map(|it| &it.ident));
    let values = fields.iter().map(|field| field.take(&quote!(members)));
    quote! {
        members.allow_only(&[#(#names),*])?;
        ::core::result::Result::Ok(#constructor { #(#idents: #values),* })
    }
}
