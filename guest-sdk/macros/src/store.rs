//! Collects what the items of a service say about its store: all tables, the functions of their
//! indexes, conversions, and queues of jobs.

use proc_macro2::TokenStream;
use quote::{ToTokens, quote, quote_spanned};
use syn::parse::ParseStream;
use syn::spanned::Spanned;
use syn::{Attribute, Error, Expr, Ident, ItemConst, ItemFn, Result, Token};

use crate::cron::cron_handler;
use crate::fields::first_name;
use crate::outbox::{answer_handler, hook_handler};
use crate::tables::{plain_name, type_name, type_parameter};

/// The expressions of the lists in `service::Declarations`.
#[derive(Default)]
pub struct Store {
    tables: Vec<TokenStream>,
    indexes: Vec<TokenStream>,
    conversions: Vec<TokenStream>,
    /// The constant of each queue or outbox that has a function, and its handler.
    queues: Vec<(Ident, TokenStream)>,
    /// The handlers of webhooks and schedules, which have no constant.
    handlers: Vec<TokenStream>,
}

/// The options and the functions of a service that belong to its store.
pub struct StoreOptions {
    pub schema: TokenStream,
    pub migrates_from: Option<TokenStream>,
    pub has_serves: bool,
    pub migrate: Option<TokenStream>,
    pub run_job: Option<TokenStream>,
}

pub fn optional(value: Option<&TokenStream>) -> TokenStream {
    match value {
        Some(value) => quote!(::core::option::Option::Some(#value)),
        None => quote!(::core::option::Option::None),
    }
}

/// Returns the attributes under which the compiler keeps an item.
pub fn conditions(attributes: &[Attribute]) -> impl Iterator<Item = &Attribute> {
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

    /// Adds a function with the attribute `job`.
    pub fn add_job(&mut self, function: &ItemFn, attribute: &Attribute) -> Result<()> {
        const USAGE: &str = "write `#[job(QUEUE)]` with the constant of a `JobQueue`";
        let queue: Ident =
            attribute.parse_args().map_err(|_| Error::new_spanned(attribute, USAGE))?;
        if self.runs(&queue) {
            return Err(Error::new_spanned(queue, "another function runs the jobs of this queue"));
        }
        let ident = &function.sig.ident;
        let handler = quote_spanned! {function.sig.span()=>
            __service::JobHandler::new(self::#queue, self::#ident)
        };
        self.queues.push((queue, handler));
        Ok(())
    }

    /// Adds a function with the attribute `answer`.
    pub fn add_answer(&mut self, function: &ItemFn, attribute: &Attribute) -> Result<()> {
        let (outbox, handler) = answer_handler(function, attribute)?;
        if self.runs(&outbox) {
            return Err(Error::new_spanned(outbox, "another function gets these answers"));
        }
        self.queues.push((outbox, handler));
        Ok(())
    }

    /// Adds a function with the attribute `hook`.
    pub fn add_hook(&mut self, function: &ItemFn, attribute: &Attribute) -> Result<()> {
        self.handlers.push(hook_handler(function, attribute)?);
        Ok(())
    }

    /// Adds a function with the attribute `cron`.
    pub fn add_schedule(&mut self, function: &ItemFn, attribute: &Attribute) -> Result<()> {
        self.handlers.push(cron_handler(function, attribute)?);
        Ok(())
    }

    /// Returns whether a queue or an outbox has a function.
    pub fn runs(&self, queue: &Ident) -> bool {
        self.queues.iter().any(|(known, _)| known == queue)
    }

    /// Returns the expression of the type `service::Declarations`.
    pub fn declarations(&self, options: &StoreOptions) -> TokenStream {
        let Self { tables, indexes, conversions, queues, handlers } = self;
        let queues = queues.iter().map(|(_, handler)| handler).chain(handlers);
        let StoreOptions { schema, migrates_from, has_serves, migrate, run_job } = options;
        let (migrate, run_job) = (optional(migrate.as_ref()), optional(run_job.as_ref()));
        let converts_in_steps = *has_serves && !conversions.is_empty();
        let hand_schemas = match migrates_from {
            Some(list) => quote!(::core::convert::Into::into(#list)),
            None => quote!(::std::vec::Vec::new()),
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
                converts_in_steps: #converts_in_steps,
                migrate: #migrate,
                hand_schemas: || #hand_schemas,
                queues: || ::std::vec![#(#queues),*],
                run_job: #run_job,
                sources: || {
                    // Only a cluster compares sources, so a native build need not read them.
                    #[cfg(target_family = "wasm")]
                    return __service::source_fingerprints!();
                    #[cfg(not(target_family = "wasm"))]
                    ::core::default::Default::default()
                },
            }
        }
    }
}
