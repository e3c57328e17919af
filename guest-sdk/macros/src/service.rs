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
use crate::call_options::{CallOptions, refuse_access};
use crate::clock::Helpers;
use crate::fields::doc;
use crate::store::{Store, StoreOptions, conditions};
use crate::tables::{Table, Tags, add_index, type_name};

/// The methods of `Machine` that a function with the attribute of the same name implements.
const HOOKS: [&str; 3] = ["migrate", "run_job", "check"];

/// The declarations that were found so far.
#[derive(Default)]
struct Found {
    /// The calls by their names in lower case, as SQL compares them.
    calls: BTreeMap<String, Call>,
    /// The names of the commands that free space.
    removals: Vec<String>,
    /// The name and the access of each call that has a mark, as expressions of pairs.
    marks: Vec<TokenStream>,
    hooks: BTreeMap<&'static str, Ident>,
    helpers: Helpers,
    tables: Vec<Table>,
    store: Store,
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
    found.helpers = Helpers::new(items, std::env::var_os("CARGO_MANIFEST_DIR").map(Into::into));

    for item in items.iter_mut() {
        results.push(match item {
            Item::Fn(function) => found.function(function),
            Item::Const(constant) => found.constant(constant),
            _ => Ok(()),
        });
    }
    for item in items.iter_mut() {
        if let Item::Const(constant) = item {
            results.push(found.index(constant));
            found.check_queue(constant);
        }
    }
    let settings = Settings::of(options).unwrap_or_else(|error| {
        results.push(Err(error));
        Settings::default()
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

/// The options of the attribute.
#[derive(Default)]
struct Settings {
    /// The statements that set the options in `description`.
    statements: TokenStream,
    /// The value of each option, by its name.
    values: BTreeMap<String, TokenStream>,
}

impl Settings {
    fn of(options: TokenStream) -> Result<Self> {
        const USAGE: &str = "the options are name, version, schema, migrates_from, serves, \
                             guarded, claims and limits, as in `#[service(schema = 2)]`";
        let parser = Punctuated::<MetaNameValue, Token![,]>::parse_terminated;
        let parsed = parser.parse2(options.clone());
        let mut settings = Self::default();
        for MetaNameValue { path, value, .. } in
            parsed.map_err(|_| Error::new_spanned(options, USAGE))?
        {
            let name = path.require_ident()?.to_string();
            settings.values.insert(name.clone(), quote!(#value));
            settings.statements.extend(match name.as_str() {
                "schema" | "guarded" | "limits" => quote!(description.#path = #value;),
                "name" | "version" | "migrates_from" | "serves" => {
                    quote!(description.#path = ::core::convert::Into::into(#value);)
                }
                // The claims are a part of the interface, and not of the description.
                "claims" => TokenStream::new(),
                _ => return Err(Error::new_spanned(path, USAGE)),
            });
        }
        Ok(settings)
    }
}

impl Found {
    fn function(&mut self, function: &mut ItemFn) -> Result<()> {
        let roles = ["command", "query", "convert", "job", "cron", "answer", "hook"]
            .into_iter()
            .chain(HOOKS);
        let roles = roles.filter_map(|role| Some((role, take(&mut function.attrs, role)?)));
        let (role, attribute) = match &roles.collect::<Vec<_>>()[..] {
            [] => return Ok(()),
            [one] => one.clone(),
            [(first, _), (_, second), ..] => {
                return Err(Error::new_spanned(second, format!("this is a `#[{first}]` already")));
            }
        };
        check_unconditional(&function.attrs)?;
        if !matches!(role, "command" | "query") {
            refuse_access(role, &attribute)?;
        }
        match role {
            "convert" => return self.store.add_conversion(function, &attribute),
            "job" => return self.store.add_job(function, &attribute),
            "cron" => return self.store.add_schedule(function, &attribute),
            "answer" => return self.store.add_answer(function, &attribute),
            "hook" => return self.store.add_hook(function, &attribute),
            _ => {}
        }
        let ident = &function.sig.ident;
        let other = if HOOKS.contains(&role) {
            attribute.meta.require_path_only()?;
            self.hooks.insert(role, ident.clone())
        } else {
            let options = CallOptions::of(&attribute, role == "command")?;
            let call = Call::new(function, role == "command", &self.helpers)?;
            let name = &call.name;
            if options.frees_space {
                self.removals.push(name.clone());
            }
            if let Some(access) = options.access {
                self.marks.push(quote!((::std::string::String::from(#name), #access)));
            }
            self.calls.insert(call.name.to_ascii_lowercase(), call).map(|other| other.ident)
        };
        match other {
            Some(other) => Err(Error::new_spanned(ident, format!("`{other}` has this place"))),
            None => Ok(()),
        }
    }

    fn constant(&mut self, constant: &mut ItemConst) -> Result<()> {
        let kind = type_name(&constant.ty).map(Ident::to_string).unwrap_or_default();
        let mut key = Vec::new();
        if let Some(attribute) = take(&mut constant.attrs, "table") {
            check_unconditional(&constant.attrs)?;
            let table = Table::new(constant, &attribute, &mut self.checks)?;
            key = table.key_names()?;
            self.tables.push(table);
        }
        self.store.add_table(constant, &key)?;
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

    /// Completes a constant if it is an index. All tables must be known.
    fn index(&mut self, constant: &mut ItemConst) -> Result<()> {
        let attribute = take(&mut constant.attrs, "index");
        let add = |attribute| add_index(constant, &attribute, &mut self.tables, &mut self.checks);
        let columns = attribute.map(add).transpose()?;
        self.store.add_index(constant, columns.as_deref());
        Ok(())
    }

    /// Refuses a queue or an outbox that has no function. All functions must be known.
    fn check_queue(&mut self, constant: &ItemConst) {
        let ItemConst { ident, ty, attrs, .. } = constant;
        let (own_type, work, attribute) = match type_name(ty) {
            _ if self.store.runs(ident) => return,
            Some(name) if name == "JobQueue" => (quote!(JobQueue), "runs these jobs", "job"),
            Some(name) if name == "Outbox" => {
                (quote!(outbox::Outbox), "gets the answers", "answer")
            }
            _ => return,
        };

        // A service of release 0.5.0 may have a type of its own with this name, which only the
        // compiler can tell from ours. It prefers the inherent constant to that of the trait.
        let message = format!("mark the function that {work} with `#[{attribute}({ident})]`");
        let conditions = conditions(attrs);
        self.checks.extend(quote_spanned! {ident.span()=>
            #(#conditions)*
            #[allow(dead_code)]
            const _: () = {
                struct __Probe<T>(T);
                trait __OtherType {
                    const IS_QUEUE: bool = false;
                }
                impl<T> __OtherType for __Probe<T> {}
                impl<K, V> __Probe<::quorate_guest::#own_type<K, V>> {
                    const IS_QUEUE: bool = true;
                }
                ::core::assert!(!<__Probe<#ty>>::IS_QUEUE, #message);
            };
        });
    }

    fn hook(&self, name: &str) -> Option<TokenStream> {
        self.hooks.get(name).map(|it| quote_spanned!(it.span()=> self::#it))
    }

    /// Returns the type `Module` with its implementation.
    fn machine(&self, doc: &str, settings: &Settings) -> Result<TokenStream> {
        let Self { topics, checks, .. } = self;
        let calls = self.calls.values().map(|call| &call.definition);
        let (context_free, functions): (Vec<_>, Vec<_>) = (self.calls.values())
            .filter_map(|Call { name, context_free, .. }| {
                context_free.as_ref().map(|(function, item)| (quote!((#name, #function)), item))
            })
            .unzip();
        let relations = self.tables.iter().map(Table::relation).collect::<Result<Vec<_>>>()?;
        let methods = self.methods(settings);
        let declarations = self.store.declarations(&StoreOptions {
            schema: settings.values.get("schema").cloned().unwrap_or_else(|| quote!(1)),
            migrates_from: settings.values.get("migrates_from").cloned(),
            has_serves: settings.values.contains_key("serves"),
            migrate: self.hook("migrate"),
            run_job: self.hook("run_job"),
        });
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

                const __CONTEXT_FREE: &[__service::ContextFreeQuery] = &[#(#context_free),*];

                #(#functions)*

                fn __declarations() -> __service::Declarations {
                    #declarations
                }

                type __Result<T> = ::core::result::Result<T, __sdk::Failure>;
                type __Cursor<'a> = ::core::option::Option<&'a [u8]>;

                impl __sdk::Machine for Module {
                    type Command = __service::Invocation;
                    const TAKES_USED_COLUMNS: bool = true;

                    #methods
                }
            };
        })
    }

    fn evaluation_methods(&self) -> TokenStream {
        let removals = &self.removals;
        let declare_removal = (!removals.is_empty())
            .then(|| quote!(__service::declare_removal(store, &evaluation, &[#(#removals),*]);));
        quote! {
            fn evaluate(
                session: &__sdk::Session,
                context: &__sdk::Context,
                store: &dyn __sdk::ReadStore,
                request: __sdk::Request<'_>,
                documents: &[__sdk::Document],
            ) -> __Result<__sdk::Evaluation<Self::Command>> {
                Self::evaluate_lazily(session, &|| context, store, request, documents)
            }

            fn evaluate_lazily(
                _: &__sdk::Session,
                context: __sdk::LazyContext<'_>,
                store: &dyn __sdk::ReadStore,
                request: __sdk::Request<'_>,
                _: &[__sdk::Document],
            ) -> __Result<__sdk::Evaluation<Self::Command>> {
                let evaluation = __SERVICE.evaluate_lazily(
                    context, __CONTEXT_FREE, &__declarations().store(store), request,
                )?;
                #declare_removal
                ::core::result::Result::Ok(evaluation)
            }
        }
    }

    fn methods(&self, Settings { statements, values }: &Settings) -> TokenStream {
        let marks = &self.marks;
        let claims = values.get("claims").cloned().unwrap_or_else(|| quote!([]));
        let check = self.hook("check").unwrap_or_else(|| {
            quote!(|_, _| ::core::result::Result::Ok(__sdk::CheckPage::default()))
        });
        let evaluation = self.evaluation_methods();
        let visible_tables = self.tables.iter().filter_map(Table::visibility);
        quote! {
            fn describe() -> __sdk::Description {
                let (name, version) = (env!("CARGO_PKG_NAME"), env!("CARGO_PKG_VERSION"));
                let mut description = __sdk::Description::new(name, version, 1);
                #statements
                __declarations().add_converted_schemas(&mut description.migrates_from);
                __SERVICE.describe(description)
            }

            fn api() -> ::core::option::Option<__sdk::Api> {
                let mut api = __declarations().complete(__SERVICE.api(), &[#(#visible_tables),*]);
                api.access = ::std::collections::BTreeMap::from([#(#marks),*]);
                let __claims: &[&str] = &#claims;
                api.claims = __claims.iter().map(|it| ::std::string::String::from(*it)).collect();
                ::core::option::Option::Some(api)
            }

            #evaluation

            fn http_failure(failure: &__sdk::Failure) -> __sdk::HttpAnswer {
                __service::http_failure(failure)
            }

            fn apply(
                context: &__sdk::Context,
                store: &mut dyn __sdk::WriteStore,
                command: Self::Command,
            ) -> __Result<__sdk::Reply> {
                __SERVICE.apply(context, &mut __declarations().store(store), command)
            }

            fn scan(
                context: &__sdk::Context,
                store: &dyn __sdk::ReadStore,
                name: &__sdk::RelationName,
                constraints: &[__sdk::Constraint],
                cursor: __Cursor<'_>,
            ) -> __Result<__sdk::RelationPage> {
                __SERVICE.scan(context, &__declarations().store(store), name, constraints, cursor)
            }

            fn check(
                store: &dyn __sdk::ReadStore,
                cursor: __Cursor<'_>,
            ) -> __Result<__sdk::CheckPage> {
                __SERVICE.check(&__declarations().store(store), cursor, #check)
            }

            fn migrate(
                store: &mut dyn __sdk::WriteStore,
                from_schema: u32,
                cursor: __Cursor<'_>,
            ) -> __Result<::core::option::Option<::std::vec::Vec<u8>>> {
                __declarations().migrate(store, from_schema, cursor)
            }

            fn run_job(
                context: &__sdk::Context,
                store: &mut dyn __sdk::WriteStore,
                key: &[u8],
                payload: &[u8],
            ) -> __Result<()> {
                __declarations().run_job(context, store, key, payload)
            }
        }
    }
}
