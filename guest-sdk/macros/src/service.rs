//! Implements `Machine` for the items of a `mod`.

use std::collections::BTreeMap;

use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::parse::Parser;
use syn::punctuated::Punctuated;
use syn::spanned::Spanned;
use syn::{
    Attribute, Error, Ident, Item, ItemConst, ItemFn, ItemMod, MetaNameValue, Result, Token,
};

use crate::call::Call;
use crate::fields::doc;
use crate::tables::{Table, Tags, add_index, type_name};

/// The methods of `Machine` that a function with the attribute of the same name implements.
const HOOKS: [&str; 3] = ["migrate", "run_job", "check"];

/// The declarations that were found so far.
#[derive(Default)]
struct Found {
    /// The calls by their names in lower case, as SQL compares them.
    calls: BTreeMap<String, Call>,
    hooks: BTreeMap<&'static str, Ident>,
    tables: Vec<Table>,
    tags: Tags,
    topics: Vec<TokenStream>,
    /// Items that only the compiler can verify.
    checks: TokenStream,
}

/// Returns the `mod` with its machine. After a mistake the other items still get their part, so
/// that the compiler reports each mistake once and at its place.
pub fn expand(options: TokenStream, item: Item) -> Result<TokenStream> {
    let Item::Mod(mut module @ ItemMod { content: Some(_), .. }) = item else {
        let message = "put `#[service]` on a `mod name { .. }` with the functions and tables";
        return Err(Error::new_spanned(item, message));
    };
    let (mut found, mut results) = (Found::default(), Vec::new());
    let (doc, items) = (doc(&module.attrs), &mut module.content.get_or_insert_default().1);
    for item in items.iter_mut() {
        results.push(match item {
            Item::Fn(function) => found.function(function),
            Item::Const(constant) => found.constant(constant),
            _ => Ok(()),
        });
    }
    for item in items.iter_mut() {
        if let Item::Const(constant) = item
            && let Some(attribute) = take(&mut constant.attrs, "index")
        {
            results.push(add_index(constant, &attribute, &mut found.tables, &mut found.checks));
        }
    }
    let settings = settings(options).unwrap_or_else(|error| {
        results.push(Err(error));
        TokenStream::new()
    });
    items.push(Item::Verbatim(found.machine(&doc, &settings)?));
    let errors = results.into_iter().filter_map(Result::err).map(Error::into_compile_error);
    Ok(quote!(#module #(#errors)*))
}

/// Removes and returns the attribute with this name.
fn take(attributes: &mut Vec<Attribute>, name: &str) -> Option<Attribute> {
    let position = attributes.iter().position(|attribute| attribute.path().is_ident(name))?;
    Some(attributes.remove(position))
}

/// Refuses a condition on a declared item: the macro runs before the compiler removes the item.
fn check_unconditional(attributes: &[Attribute]) -> Result<()> {
    match attributes.iter().find(|attribute| attribute.path().is_ident("cfg")) {
        Some(cfg) => Err(Error::new_spanned(cfg, "put the condition on the whole `mod`")),
        None => Ok(()),
    }
}

/// Returns the statements that set the options in `description`.
fn settings(options: TokenStream) -> Result<TokenStream> {
    const USAGE: &str = "the options are name, version, schema, migrates_from, serves, guarded and \
                         limits, as in `#[service(schema = 2, guarded = true)]`";
    let parser = Punctuated::<MetaNameValue, Token![,]>::parse_terminated;
    let parsed = parser.parse2(options.clone()).map_err(|_| Error::new_spanned(options, USAGE))?;
    let setting =
        |MetaNameValue { path, value, .. }| match path.require_ident()?.to_string().as_str() {
            "schema" | "guarded" | "limits" => Ok(quote!(description.#path = #value;)),
            "name" | "version" | "migrates_from" | "serves" => {
                Ok(quote!(description.#path = ::core::convert::Into::into(#value);))
            }
            _ => Err(Error::new_spanned(path, USAGE)),
        };
    parsed.into_iter().map(setting).collect()
}

impl Found {
    fn function(&mut self, function: &mut ItemFn) -> Result<()> {
        let roles = ["command", "query"].into_iter().chain(HOOKS);
        let roles = roles.filter_map(|role| Some((role, take(&mut function.attrs, role)?)));
        let (role, attribute) = match &roles.collect::<Vec<_>>()[..] {
            [] => return Ok(()),
            [one] => one.clone(),
            [(first, _), (_, second), ..] => {
                return Err(Error::new_spanned(second, format!("this is a `#[{first}]` already")));
            }
        };
        attribute.meta.require_path_only()?;
        check_unconditional(&function.attrs)?;
        let ident = &function.sig.ident;
        let other = if HOOKS.contains(&role) {
            self.hooks.insert(role, ident.clone())
        } else {
            let call = Call::new(function, role == "command")?;
            self.calls.insert(call.name.to_ascii_lowercase(), call).map(|other| other.ident)
        };
        match other {
            Some(other) => Err(Error::new_spanned(ident, format!("`{other}` has this place"))),
            None => Ok(()),
        }
    }

    fn constant(&mut self, constant: &mut ItemConst) -> Result<()> {
        let kind = type_name(&constant.ty).map(Ident::to_string).unwrap_or_default();
        if let Some(attribute) = take(&mut constant.attrs, "table") {
            check_unconditional(&constant.attrs)?;
            self.tables.push(Table::new(constant, &attribute, &mut self.checks)?);
        }
        match kind.as_str() {
            "Table" | "IndexedTable" | "Index" => self.tags.add(constant),
            "LiveTopic" => {
                check_unconditional(&constant.attrs)?;
                let (ident, doc) = (&constant.ident, doc(&constant.attrs));
                self.topics.push(quote_spanned! {constant.ty.span()=>
                    __service::field(self::#ident.name(), #doc, self::#ident.shape(_types))
                });
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Returns the type `Module` with its implementation.
    fn machine(&self, doc: &str, settings: &TokenStream) -> Result<TokenStream> {
        let Self { topics, checks, .. } = self;
        let calls = self.calls.values().map(|call| &call.definition);
        let relations = self.tables.iter().map(Table::relation).collect::<Result<Vec<_>>>()?;
        let methods = self.methods(settings);
        Ok(quote! {
            /// The state machine of this service.
            pub struct Module;

            #checks

            const _: () = {
                use ::quorate_guest::{self as __sdk, service as __service};

                const __SERVICE: __service::Service = __service::Service {
                    doc: #doc,
                    calls: &[#(#calls),*],
                    topics: |_types| ::std::vec![#(#topics),*],
                    relations: || ::std::vec![#(#relations),*],
                };

                type __Result<T> = ::core::result::Result<T, __sdk::Failure>;
                type __Cursor<'a> = ::core::option::Option<&'a [u8]>;

                impl __sdk::Machine for Module {
                    type Command = __service::Invocation;

                    #methods
                }
            };
        })
    }

    fn methods(&self, settings: &TokenStream) -> TokenStream {
        let hook = |name| self.hooks.get(name).map(|it| quote_spanned!(it.span()=> self::#it));
        let check = hook("check").unwrap_or_else(|| {
            quote!(|_, _| ::core::result::Result::Ok(__sdk::CheckPage::default()))
        });
        let (migrate, run_job) = (hook("migrate").into_iter(), hook("run_job").into_iter());
        quote! {
            fn describe() -> __sdk::Description {
                let (name, version) = (env!("CARGO_PKG_NAME"), env!("CARGO_PKG_VERSION"));
                #[allow(unused_mut)]
                let mut description = __sdk::Description::new(name, version, 1);
                #settings
                __SERVICE.describe(description)
            }

            fn api() -> ::core::option::Option<__sdk::Api> {
                ::core::option::Option::Some(__SERVICE.api())
            }

            fn evaluate(
                _: &__sdk::Session,
                context: &__sdk::Context,
                store: &dyn __sdk::ReadStore,
                request: __sdk::Request<'_>,
                _: &[__sdk::Document],
            ) -> __Result<__sdk::Evaluation<Self::Command>> {
                __SERVICE.evaluate(context, store, request)
            }

            fn http_failure(failure: &__sdk::Failure) -> __sdk::HttpAnswer {
                __service::http_failure(failure)
            }

            fn apply(
                context: &__sdk::Context,
                store: &mut dyn __sdk::WriteStore,
                command: Self::Command,
            ) -> __Result<__sdk::Reply> {
                __SERVICE.apply(context, store, command)
            }

            fn scan(
                context: &__sdk::Context,
                store: &dyn __sdk::ReadStore,
                name: &__sdk::RelationName,
                constraints: &[__sdk::Constraint],
                cursor: __Cursor<'_>,
            ) -> __Result<__sdk::RelationPage> {
                __SERVICE.scan(context, store, name, constraints, cursor)
            }

            fn check(
                store: &dyn __sdk::ReadStore,
                cursor: __Cursor<'_>,
            ) -> __Result<__sdk::CheckPage> {
                __SERVICE.check(store, cursor, #check)
            }

            #(fn migrate(
                store: &mut dyn __sdk::WriteStore,
                from_schema: u32,
                cursor: __Cursor<'_>,
            ) -> __Result<::core::option::Option<::std::vec::Vec<u8>>> {
                let hook: fn(&mut dyn __sdk::WriteStore, u32, __Cursor<'_>) -> _ = #migrate;
                hook(store, from_schema, cursor)
            })*

            #(fn run_job(
                context: &__sdk::Context,
                store: &mut dyn __sdk::WriteStore,
                key: &[u8],
                payload: &[u8],
            ) -> __Result<()> {
                let hook: fn(&__sdk::Context, &mut dyn __sdk::WriteStore, &[u8], &[u8]) -> _ =
                    #run_job;
                hook(context, store, key, payload)
            })*
        }
    }
}
