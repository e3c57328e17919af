//! Makes the handler of jobs of a function with the attribute `cron`.

use proc_macro2::{Span, TokenStream};
use quote::{quote, quote_spanned};
use syn::parse::ParseStream;
use syn::spanned::Spanned;
use syn::{Attribute, Error, Ident, ItemFn, LitStr, Result, Token};

use crate::tables::plain_name;

/// Returns the expression of the handler. The schedule has the name of its function.
pub fn cron_handler(function: &ItemFn, attribute: &Attribute) -> Result<TokenStream> {
    const USAGE: &str = "write `#[cron(\"0 4 * * *\", time_zone = \"Europe/Berlin\")]` on \
                         `fn(&Context, &mut dyn WriteStore, time_us: u64) -> Result<(), Failure>`. \
                         To run in steps, also take and return an `Option` of a cursor";
    let options = |input: ParseStream<'_>| -> Result<(LitStr, String)> {
        let expression: LitStr = input.parse()?;
        if input.is_empty() {
            return Ok((expression, "UTC".to_owned()));
        }
        input.parse::<Token![,]>()?;
        let word: Ident = input.parse()?;
        input.parse::<Token![=]>()?;
        let zone: LitStr = input.parse()?;
        if word == "time_zone" { Ok((expression, zone.value())) } else { Err(input.error(USAGE)) }
    };
    let usage = || Error::new_spanned(attribute, USAGE);
    let (expression, time_zone) = attribute.parse_args_with(options).map_err(|_| usage())?;

    let ident = &function.sig.ident;
    let [context, store, time_us] =
        ["context", "store", "time_us"].map(|name| Ident::new(name, Span::mixed_site()));
    let step = match function.sig.inputs.len() {
        3 => quote! {
            |#context, #store, #time_us, _: ::core::option::Option<()>| {
                self::#ident(#context, #store, #time_us).map(|()| ::core::option::Option::None)
            }
        },
        4 => quote!(self::#ident),
        _ => return Err(usage()),
    };
    let name = plain_name(ident);
    Ok(quote_spanned! {function.sig.span()=>
        __service::schedule_handler(
            __sdk::schedule::ScheduleDeclaration {
                name: ::std::string::String::from(#name),
                expression: ::std::string::String::from(#expression),
                time_zone: ::std::string::String::from(#time_zone),
            },
            ::core::option::Option::None,
            #step,
        )
    })
}
