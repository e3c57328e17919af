//! Derives `Codec`.

use proc_macro2::TokenStream;
use quote::quote;
use syn::{DeriveInput, Result};

use crate::fields::{Field, Layout, Variant, pattern, write};

pub fn expand(item: &DeriveInput) -> Result<TokenStream> {
    let (encode, decode) = match Layout::of(item)? {
        Layout::Wrapper(ty) => (
            quote!(<#ty as ::quorate_guest::Codec>::encode(&self.0, out)),
            quote!(<#ty as ::quorate_guest::Codec>::decode(input).map(Self)),
        ),
        Layout::Struct(fields) => {
            let (pattern, write) = (pattern(&fields), write(&fields));
            (quote!(let Self #pattern = self; #write), read(&quote!(Self), &fields))
        }
        Layout::Enum(variants) => {
            let encoded = variants.iter().map(|Variant { ident, name, fields }| {
                let (pattern, write) = (pattern(fields), write(fields));
                quote!(Self::#ident #pattern => { out.text(#name); #write })
            });
            let decoded = variants.iter().map(|Variant { ident, name, fields }| {
                let read = read(&quote!(Self::#ident), fields);
                quote!(#name => { #read })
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
