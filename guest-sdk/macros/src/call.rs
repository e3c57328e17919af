//! Makes a command or a query of a function.

use proc_macro2::{Span, TokenStream};
use quote::{format_ident, quote, quote_spanned};
use syn::spanned::Spanned;
use syn::{Error, FnArg, Ident, ItemFn, Pat, Result, ReturnType, Signature, Type, TypeReference};

use crate::clock::Helpers;
use crate::fields::{Field, doc, name, write};

/// A function that clients can call.
pub struct Call {
    pub ident: Ident,
    pub name: String,
    /// The expression of the type `service::Call`.
    pub definition: TokenStream,
    /// For a query without `&Context`: the name and the item of a function that needs none.
    pub context_free: Option<(Ident, TokenStream)>,
}

/// The source of a parameter's value.
enum Parameter {
    Context,
    Store,
    Argument(Box<Field>),
}

impl Call {
    pub fn new(function: &ItemFn, is_command: bool, helpers: &Helpers) -> Result<Self> {
        let Signature { ident, inputs, output, .. } = &function.sig;
        check_plain(&function.sig)?;
        let parameters = inputs.iter().map(|input| parameter(input, is_command));
        let parameters = parameters.collect::<Result<Vec<_>>>()?;
        let has_context = parameters.iter().any(|it| matches!(it, Parameter::Context));
        let value = |field: &Field| match is_command {
            true => field.get(&quote!(_fields)),
            false => field.take(&quote!(_members)),
        };
        let (mut values, mut arguments) = (Vec::new(), Vec::new());
        for (parameter, input) in parameters.into_iter().zip(inputs) {
            values.push(match parameter {
                Parameter::Context => quote_spanned!(input.span()=> _context),
                Parameter::Store => quote_spanned!(input.span()=> _store),
                Parameter::Argument(field) => {
                    let value = value(&field);
                    arguments.push(*field);
                    value
                }
            });
        }
        let returned = match output {
            ReturnType::Default => quote!(<() as __service::Returned>),
            ReturnType::Type(_, ty) => quote_spanned!(ty.span()=> <#ty as __service::Returned>),
        };
        let answer = quote!(#returned::reply(self::#ident(#(#values),*), _form));
        let context_free = (!is_command && !has_context).then(|| context_free(ident, &answer));
        let run = if is_command {
            let (variables, write) = (arguments.iter().map(Field::variable), write(&arguments));
            let taken = arguments.iter().map(|field| field.take(&quote!(_members)));
            quote!(__service::Run::Command {
                encode: |_members, out| {
                    #(let #variables = &#taken;)*
                    #write
                    ::core::result::Result::Ok(())
                },
                apply: |_context, _store, _fields, _form| ::core::result::Result::Ok(#answer),
            })
        } else if let Some((function, _)) = &context_free {
            quote!(__service::Run::Query(|_, store, members, form| #function(store, members, form)))
        } else if helpers.ignores_clock(function) {
            quote!(__service::Run::Query(|_context, _store, _members, _form| {
                _context.valid_until(::core::primitive::u64::MAX);
                #answer
            }))
        } else {
            quote!(__service::Run::Query(|_context, _store, _members, _form| #answer))
        };
        let arguments = arguments.iter().map(|Field { name, ty, .. }| {
            quote_spanned!(ty.span()=> __service::Argument {
                name: #name,
                shape: <#ty as __service::Data>::shape,
                json_of_literal: <#ty as __service::Data>::json_of_literal,
            })
        });
        let (name, doc) = (name(ident)?, doc(&function.attrs));
        let definition = quote!(__service::Call {
            name: #name,
            doc: #doc,
            arguments: &[#(#arguments),*],
            result: #returned::shape,
            run: #run,
        });
        Ok(Self { ident: ident.clone(), name, definition, context_free })
    }
}

fn context_free(query: &Ident, answer: &TokenStream) -> (Ident, TokenStream) {
    let function = format_ident!("__query_{}", query, span = Span::call_site());
    let item = quote! {
        #[allow(non_snake_case)]
        fn #function(
            _store: &dyn __sdk::ReadStore,
            _members: &mut __service::Members,
            _form: __service::Form,
        ) -> __service::Answered {
            #answer
        }
    };
    (function, item)
}

fn check_plain(signature: &Signature) -> Result<()> {
    if let Some(word) = &signature.asyncness {
        return Err(Error::new_spanned(word, "remove `async`: a call never waits"));
    }
    if !signature.generics.params.is_empty() {
        let message = "remove these parameters: clients must know the types of a call";
        return Err(Error::new_spanned(&signature.generics, message));
    }
    Ok(())
}

fn parameter(input: &FnArg, is_command: bool) -> Result<Parameter> {
    let FnArg::Typed(typed) = input else {
        return Err(Error::new_spanned(input, "remove `self`: all state is in the store"));
    };
    let wrong = |message| Err(Error::new_spanned(typed, message));
    let is_context = |ty: &Type| crate::tables::type_name(ty).is_some_and(|it| it == "Context");
    match (&*typed.ty, &*typed.pat) {
        (Type::Reference(TypeReference { mutability: Some(_), .. }), _) if !is_command => {
            wrong("a query cannot write: take `&dyn ReadStore`, or make this a `#[command]`")
        }
        (Type::Reference(to), _) if matches!(*to.elem, Type::TraitObject(_)) => {
            Ok(Parameter::Store)
        }
        (Type::Reference(to), _) if is_context(&to.elem) => Ok(Parameter::Context),
        (Type::Reference(_), _) => {
            wrong("take this argument by value, such as `String` in the place of `&str`")
        }
        (ty, Pat::Ident(named)) => {
            Ok(Parameter::Argument(Field::new(&named.ident, &[], ty)?.into()))
        }
        _ => wrong("give this argument a plain name: clients send it under that name"),
    }
}
