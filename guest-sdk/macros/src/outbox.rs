//! Makes the handlers of jobs of functions with the attributes `answer` and `hook`.

use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::parse::ParseStream;
use syn::spanned::Spanned;
use syn::{Attribute, Error, Expr, Ident, ItemFn, LitStr, Result, ReturnType, Token};

/// Returns the constant that an attribute `answer` names, and the expression of its handler.
pub fn answer_handler(function: &ItemFn, attribute: &Attribute) -> Result<(Ident, TokenStream)> {
    const USAGE: &str = "write `#[answer(OUTBOX)]` with the constant of an `Outbox`, on \
                         `fn(&mut dyn WriteStore, key, payload, Answer)`";
    let usage = || Error::new_spanned(attribute, USAGE);
    let outbox: Ident = attribute.parse_args().map_err(|_| usage())?;
    let closure = closure(function, &["store", "key", "payload", "answer"]).ok_or_else(usage)?;
    let handler = quote_spanned! {function.sig.span()=>
        __service::JobHandler::of_answers(self::#outbox, #closure)
    };
    Ok((outbox, handler))
}

/// Returns the expression of the handler for an attribute `hook`.
pub fn hook_handler(function: &ItemFn, attribute: &Attribute) -> Result<TokenStream> {
    const USAGE: &str = "write `#[hook(\"receiver\")]` or `#[hook(\"receiver\", headers = \
                         [\"name\"])]`, on `fn(&mut dyn WriteStore, Webhook)`";
    let options = |input: ParseStream<'_>| -> Result<(LitStr, TokenStream)> {
        let receiver: LitStr = input.parse()?;
        if input.is_empty() {
            return Ok((receiver, quote!([])));
        }
        input.parse::<Token![,]>()?;
        let word: Ident = input.parse()?;
        input.parse::<Token![=]>()?;
        let headers: Expr = input.parse()?;
        if word == "headers" { Ok((receiver, quote!(#headers))) } else { Err(input.error(USAGE)) }
    };
    let usage = || Error::new_spanned(attribute, USAGE);
    let (receiver, headers) = attribute.parse_args_with(options).map_err(|_| usage())?;
    let closure = closure(function, &["store", "webhook"]).ok_or_else(usage)?;
    Ok(quote_spanned! {function.sig.span()=>
        __service::JobHandler::of_webhooks(#receiver, &#headers, #closure)
    })
}

/// Returns a closure that takes a context and these parameters, and calls the function. That may
/// leave out the context, and may return nothing.
fn closure(function: &ItemFn, parameters: &[&str]) -> Option<TokenStream> {
    let span = proc_macro2::Span::mixed_site();
    let context = Ident::new("_context", span);
    let parameters: Vec<_> = parameters.iter().map(|name| Ident::new(name, span)).collect();
    let ident = &function.sig.ident;
    let call = match function.sig.inputs.len().checked_sub(parameters.len())? {
        0 => quote!(self::#ident(#(#parameters),*)),
        1 => quote!(self::#ident(#context, #(#parameters),*)),
        _ => return None,
    };
    let body = match function.sig.output {
        ReturnType::Default => quote!({
            #call;
            ::core::result::Result::Ok(())
        }),
        ReturnType::Type(..) => call,
    };
    Some(quote!(|#context, #(#parameters),*| #body))
}
