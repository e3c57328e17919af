//! Reads the options of the attributes `command` and `query`.

use proc_macro2::TokenStream;
use quote::quote;
use syn::{Attribute, Error, LitStr, Meta, Result};

use crate::definitions::words;

#[derive(Default)]
pub struct CallOptions {
    pub frees_space: bool,
    /// The expression of the type `Access`, if the call has a mark.
    pub access: Option<TokenStream>,
}

impl CallOptions {
    pub fn of(attribute: &Attribute, is_command: bool) -> Result<Self> {
        const USAGE: &str = "a call may have `public` or `role = \"name\"`, and a command also \
                             `frees_space`, as in `#[command(role = \"clerks\", frees_space)]`";
        let mut options = Self::default();
        if let Meta::Path(_) = attribute.meta {
            return Ok(options);
        }

        attribute.parse_nested_meta(|option| {
            let is_alone = option.input.is_empty() || option.input.peek(syn::Token![,]);
            let access = if option.path.is_ident("frees_space") && is_command && is_alone {
                options.frees_space = true;
                return Ok(());
            } else if option.path.is_ident("public") && is_alone {
                quote!(__sdk::access::Access::Public)
            } else if option.path.is_ident("role") {
                let name = option.value().and_then(|value| value.parse::<LitStr>());
                let name = name.map_err(|_| option.error(USAGE))?;
                quote!(__sdk::access::Access::Role(::std::string::String::from(#name)))
            } else {
                return Err(option.error(USAGE));
            };
            match options.access.replace(access) {
                Some(_) => Err(option.error("a call is either `public`, or has one `role`")),
                None => Ok(()),
            }
        })?;
        Ok(options)
    }
}

/// Refuses a mark of access on a function that only the host calls. `kind` names its attribute.
pub fn refuse_access(kind: &str, attribute: &Attribute) -> Result<()> {
    let marks = ["access", "public", "role"];
    if words(&attribute.meta).iter().any(|word| marks.contains(&word.as_str())) {
        let message = format!(
            "no client can call a `#[{kind}]`; only a command or a query has `public` or `role`"
        );
        return Err(Error::new_spanned(attribute, message));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use syn::parse_quote;

    use super::*;

    fn refusal(attribute: &Attribute) -> String {
        let options = CallOptions::of(attribute, attribute.path().is_ident("command"));
        options.err().map(|error| error.to_string()).unwrap_or_default()
    }

    #[test]
    fn a_misspelt_or_second_mark_is_refused() {
        assert_eq!(refusal(&parse_quote!(#[command(role = "clerks", frees_space)])), "");
        assert_eq!(refusal(&parse_quote!(#[query(public)])), "");
        assert!(refusal(&parse_quote!(#[query(public, role = "clerks")])).contains("either"));

        let wrong: [Attribute; 5] = [
            parse_quote!(#[query(pubic)]),
            parse_quote!(#[query(public = false)]),
            parse_quote!(#[query(frees_space)]),
            parse_quote!(#[command(role = clerks)]),
            parse_quote!(#[command(access = "public")]),
        ];
        for attribute in &wrong {
            assert!(refusal(attribute).contains("`public` or `role = \"name\"`"));
        }
    }

    #[test]
    fn a_hook_or_a_job_has_no_mark() {
        assert!(refuse_access("hook", &parse_quote!(#[hook("public")])).is_ok());
        assert!(refuse_access("hook", &parse_quote!(#[hook("pay", public)])).is_err());
        assert!(refuse_access("job", &parse_quote!(#[job(MAILS, role = "clerks")])).is_err());
    }
}
