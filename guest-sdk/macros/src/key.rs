//! Derives `Key`.

use proc_macro2::TokenStream;
use quote::quote;
use syn::{DeriveInput, Error, Result, Type};

use crate::fields::{Layout, Variant};

/// The number of values of the byte that stands for a variant.
const VARIANTS_MAX: usize = 256;

pub fn expand(item: &DeriveInput) -> Result<TokenStream> {
    let is_choice =
        |all: &[Variant]| all.len() <= VARIANTS_MAX && all.iter().all(|it| it.fields.is_empty());
    let ident = &item.ident;
    let (key, column) = match Layout::of(item)? {
        Layout::Wrapper(ty) => of_wrapper(&ty),
        Layout::Enum(variants) if is_choice(&variants) => of_choice(&variants),
        _ => {
            let message = "a key is an enum without fields, or a struct with one unnamed field; \
                           for several parts, use a tuple";
            return Err(Error::new_spanned(ident, message));
        }
    };
    Ok(quote! {
        const _: () = {
            use ::quorate_guest::{self as __sdk, layout as __layout, service as __service};
            use ::std::vec::Vec as __Vec;
            type __Decoded = ::core::result::Result<#ident, __sdk::DecodeError>;

            #[automatically_derived]
            impl __sdk::Key for #ident {
                #key
            }

            #[automatically_derived]
            impl __service::KeyPart for #ident {
                #column
            }

            #[automatically_derived]
            impl __service::KeyColumns for #ident {
                const COLUMNS: &'static [__service::KeyColumn] =
                    &[<Self as __service::KeyPart>::COLUMN];

                fn cells(&self) -> __Vec<__sdk::Value> {
                    ::std::vec![__service::KeyPart::cell(self)]
                }
            }
        };
    })
}

/// Returns the items of `Key` and of `KeyPart`.
fn of_wrapper(ty: &Type) -> (TokenStream, TokenStream) {
    let key = quote! {
        fn encode_key(&self, out: &mut __Vec<u8>) {
            __sdk::Key::encode_key(&self.0, out);
        }

        fn decode_key(input: &mut &[u8]) -> __Decoded {
            <#ty as __sdk::Key>::decode_key(input).map(Self)
        }

        fn stored_parts(nodes: &mut __layout::Nodes) -> __Vec<__layout::NodeId> {
            let parts = <#ty as __sdk::Key>::stored_parts(nodes);
            parts.into_iter().map(|part| nodes.named::<Self>(part)).collect()
        }
    };
    let column = quote! {
        const COLUMN: __service::KeyColumn = <#ty as __service::KeyPart>::COLUMN;

        fn cell(&self) -> __sdk::Value {
            __service::KeyPart::cell(&self.0)
        }
    };
    (key, column)
}

/// Works as [`of_wrapper`]. A variant is stored as its position, so keys sort as `Ord` does.
fn of_choice(variants: &[Variant]) -> (TokenStream, TokenStream) {
    let idents: Vec<_> = variants.iter().map(|variant| &variant.ident).collect();
    let names: Vec<_> = variants.iter().map(|variant| &variant.name).collect();
    let positions: Vec<u8> = (0..=u8::MAX).take(variants.len()).collect();
    let key = quote! {
        fn encode_key(&self, out: &mut __Vec<u8>) {
            out.push(match self { #(Self::#idents {} => #positions),* });
        }

        fn decode_key(input: &mut &[u8]) -> __Decoded {
            match <u8 as __sdk::Key>::decode_key(input)? {
                #(#positions => ::core::result::Result::Ok(Self::#idents {}),)*
                #[allow(unreachable_patterns)]
                _ => ::core::result::Result::Err(__sdk::DecodeError::Range),
            }
        }

        fn stored_parts(nodes: &mut __layout::Nodes) -> __Vec<__layout::NodeId> {
            let none = nodes.add(__layout::Node::sequence([]));
            let parts = ::std::vec![#(__layout::Part::new(#names, #positions, none)),*];
            let kind = __layout::Kind::Tagged;
            let choice = nodes.add(__layout::Node::Compound { kind, parts });
            ::std::vec![nodes.named::<Self>(choice)]
        }
    };
    let column = quote! {
        const COLUMN: __service::KeyColumn = __service::KeyColumn::of_choice(&[#(#names),*]);

        fn cell(&self) -> __sdk::Value {
            __sdk::Value::from(match self { #(Self::#idents {} => #names),* })
        }
    };
    (key, column)
}
