//! Prints statements about security integrations and external groups, with `***` for each secret.

use std::fmt::{self, Display, Formatter};

use crate::ast::{IntegrationStatement, PUBLIC_INTEGRATION_PROPERTIES, Property};
use crate::display::{if_exists, if_not_exists, joined, write_properties};
use crate::quote::{quote_ident, quote_string};

impl Display for IntegrationStatement {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Create { if_not_exists: is_optional, name, properties } => {
                let (is_optional, name) = (if_not_exists(*is_optional), quote_ident(name));
                write!(f, "CREATE SECURITY INTEGRATION {is_optional}{name}")?;
                write_properties(f, &masked(properties))
            }
            Self::Alter { name, properties } => {
                let (name, properties) = (quote_ident(name), joined(&masked(properties)));
                write!(f, "ALTER SECURITY INTEGRATION {name} SET ({properties})")
            }
            Self::Drop { if_exists: is_optional, name } => {
                let (is_optional, name) = (if_exists(*is_optional), quote_ident(name));
                write!(f, "DROP SECURITY INTEGRATION {is_optional}{name}")
            }
            Self::GrantRoles { revoke, roles, group } => {
                let (verb, to) = if *revoke { ("REVOKE", "FROM") } else { ("GRANT", "TO") };
                let roles: Vec<_> = roles.iter().map(|role| quote_string(role)).collect();
                write!(f, "{verb} {} {to} EXTERNAL GROUP {}", roles.join(", "), quote_string(group))
            }
            Self::Show => f.write_str("SHOW SECURITY INTEGRATIONS"),
            Self::ShowCreate(name) => {
                write!(f, "SHOW CREATE SECURITY INTEGRATION {}", quote_ident(name))
            }
            Self::ShowGroups => f.write_str("SHOW EXTERNAL GROUPS"),
            Self::ShowGrants(group) => {
                write!(f, "SHOW GRANTS FOR EXTERNAL GROUP {}", quote_string(group))
            }
        }
    }
}

fn masked(properties: &[Property]) -> Vec<Property> {
    let is_public = |key: &str| PUBLIC_INTEGRATION_PROPERTIES.contains(&key);
    let mask = |property: &Property| match is_public(&property.key) {
        true => property.clone(),
        false => Property { key: property.key.clone(), value: "***".to_owned() },
    };
    properties.iter().map(mask).collect()
}
