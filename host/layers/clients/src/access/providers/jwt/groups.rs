//! Explains why a valid token gives its user no groups.

use serde_json::Value;

use super::{Jwt, Settings, shown, texts};

/// Maximum number of claims that an explanation suggests.
const SUGGESTED_MAX: usize = 4;
/// Maximum depth of a suggested claim. Keycloak has `/resource_access/CLIENT/roles`.
const DEPTH_MAX: usize = 3;

/// A reason why a token gives no roles.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lack {
    /// The token only says that the provider has groups.
    LeftOut,
    /// The token has no claim for groups.
    Claim,
    /// The claim has other values than texts.
    Form,
    /// No group has a role.
    Grant,
}

impl Jwt<'_> {
    /// Returns the reason why the groups cannot be read, if there is one.
    pub(in crate::access::providers) fn lack(&self, settings: Settings<'_>) -> Option<Lack> {
        let field = settings.groups_field();
        let (claim, name) = (self.claim(field), field.trim_start_matches('/'));
        // These are distributed claims (OpenID Connect Core, 5.6.2), and Entra ID's short form.
        let has_groups = &self.claims["hasgroups"];
        let is_elsewhere = !self.claims["_claim_names"][name].is_null()
            || name == "groups" && (has_groups == true || has_groups == "true");
        match claim {
            _ if is_elsewhere && texts(claim).next().is_none() => Some(Lack::LeftOut),
            Value::Null => Some(Lack::Claim),
            Value::String(_) => None,
            Value::Array(all) if all.iter().all(Value::is_string) => None,
            _ => Some(Lack::Form),
        }
    }

    /// Says what the token lacks, and what an administrator can do.
    pub(in crate::access::providers) fn explain(
        &self,
        lack: Lack,
        settings: Settings<'_>,
    ) -> String {
        let field = settings.groups_field();
        let claim = shown(self.claim(field));
        let mut found = Vec::new();
        suggest(&self.claims, "", field, &mut found);
        found.sort();
        let found: Vec<_> = found.into_iter().take(SUGGESTED_MAX).map(|(_, name)| name).collect();
        let remedy = match found.is_empty() {
            true => "let the provider send the names of groups in it".to_owned(),
            false => {
                format!("let the provider send it, or set groups_field to {}", found.join(" or "))
            }
        };
        match lack {
            Lack::LeftOut => format!(
                "the provider has left the claim '{field}' out of the token, as Entra ID does for \
                 a user with too many groups (overage); let it send only the groups of this \
                 application, or use its roles"
            ),
            Lack::Claim => format!("the token has no claim '{field}' with groups; {remedy}"),
            Lack::Form => {
                format!("the token's claim '{field}' is {claim}, not a list of texts; {remedy}")
            }
            Lack::Grant => format!(
                "no group in the token's claim '{field}', {claim}, has a role; compare them, after \
                 any group_prefix, with the groups of this integration in SHOW EXTERNAL GROUPS"
            ),
        }
    }
}

/// Collects the claims below `pointer` that may have groups, as `groups_field` would name them.
/// Each comes with whether it differs from `field` in more than punctuation and case.
fn suggest(claims: &Value, pointer: &str, field: &str, found: &mut Vec<(bool, String)>) {
    let letters = |text: &str| text.to_lowercase().replace(|it: char| !it.is_alphanumeric(), "");
    for (key, value) in claims.as_object().into_iter().flatten() {
        let inner = format!("{pointer}/{}", key.replace('~', "~0").replace('/', "~1"));
        let name = if pointer.is_empty() { key.as_str() } else { inner.as_str() };
        let differs = letters(name) != letters(field);
        let is_likely = ["group", "role", "namespace"].iter().any(|it| letters(key).contains(it));
        if texts(value).next().is_some() && name != field && (is_likely || !differs) {
            found.push((differs, shown(&name.into())));
        } else if inner.matches('/').count() < DEPTH_MAX && key != "_claim_names" {
            suggest(value, &inner, field, found);
        }
    }
}
