//! Derives `Codec`.

use proc_macro2::TokenStream;
use quote::quote;
use syn::{DeriveInput, Result, Type};

use crate::fields::{Field, Layout, Variant, pattern, write};

pub fn expand(item: &DeriveInput) -> Result<TokenStream> {
    let layout = Layout::of(item)?;
    let stored_as = stored_as(&layout);
    let (encode, decode) = match layout {
        Layout::Wrapper(ty) => (
            quote!(<#ty as ::quorate_guest::Codec>::encode(&self.0, out)),
            quote!(<#ty as ::quorate_guest::Codec>::decode(input).map(Self)),
        ),
        Layout::Struct(fields) => {
            let (pattern, write) = (pattern(&fields), write(&fields));
            (quote!(let Self #pattern = self; #write), read(&quote!(Self), &fields))
        }
        Layout::Enum(variants) => {
            let encoded = variants.iter().map(|Variant { ident, stored, fields, .. }| {
                let (pattern, write) = (pattern(fields), write(fields));
                quote!(Self::#ident #pattern => { out.text(#stored); #write })
            });
            let decoded = variants.iter().map(|Variant { ident, stored, fields, .. }| {
                let read = read(&quote!(Self::#ident), fields);
                quote!(#stored => { #read })
            });
            let unknown = quote!(::core::result::Result::Err(::quorate_guest::DecodeError::Range));
            (
                quote!(match self { #(#encoded)* }),
                quote!(match input.text()?.as_str() { #(#decoded)* _ => #unknown }),
            )
        }
    };
    let ident = &item.ident;
    Ok(quote! {
        #[automatically_derived]
        impl ::quorate_guest::Codec for #ident {
            fn encode(&self, out: &mut ::quorate_guest::Writer) {
                #encode
            }

            fn decode(
                input: &mut ::quorate_guest::Reader<'_>,
            ) -> ::core::result::Result<Self, ::quorate_guest::DecodeError> {
                #decode
            }

            fn stored_as(
                _nodes: &mut ::quorate_guest::layout::Nodes,
            ) -> ::quorate_guest::layout::NodeId {
                #[allow(unused_imports)]
                use ::quorate_guest::layout as __layout;
                #stored_as
            }
        }
    })
}

fn read(constructor: &TokenStream, fields: &[Field]) -> TokenStream {
    let idents = fields.iter().map(|field| &field.ident);
    let values = fields.iter().map(|field| field.get(&quote!(_fields)));
    quote! {
        let _fields = ::quorate_guest::service::StoredFields::read(input)?;
        ::core::result::Result::Ok(#constructor { #(#idents: #values),* })
    }
}

/// Returns the body of `Codec::stored_as`.
fn stored_as(layout: &Layout) -> TokenStream {
    let node_of = |ty: &Type| quote!(<#ty as ::quorate_guest::Codec>::stored_as(_nodes));
    let compound = |kind: TokenStream, parts: Vec<TokenStream>| {
        quote!(__layout::Node::Compound {
            kind: __layout::Kind::#kind,
            parts: ::std::vec![#(#parts),*],
        })
    };
    let of_fields = |fields: &[Field]| {
        let part = |Field { name, stored, ty, .. }: &Field| {
            let node = node_of(ty);
            quote!(__layout::Part::new(#name, #stored, #node))
        };
        compound(quote!(Fields), fields.iter().map(part).collect())
    };
    let node = match layout {
        Layout::Wrapper(ty) => {
            let inner = node_of(ty);
            return quote!(_nodes.wrapper::<Self>(|_nodes| #inner));
        }
        Layout::Struct(fields) => of_fields(fields),
        Layout::Enum(variants) => {
            let part = |Variant { name, stored, fields, .. }: &Variant| {
                let body = of_fields(fields);
                quote!({ let body = #body; __layout::Part::new(#name, #stored, _nodes.add(body)) })
            };
            compound(quote!(Variants), variants.iter().map(part).collect())
        }
    };
    quote!(_nodes.define::<Self>(|_nodes| #node))
}
