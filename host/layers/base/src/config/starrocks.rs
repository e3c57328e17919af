//! The keys that StarRocks can change at run time, and that Quorate lacks.

/// Keys whose values are ignored, separated by white space.
const IGNORED: &str = include_str!("starrocks.txt");

/// Keys on which an operator relies to keep somebody out or to keep definitions, with the value
/// that describes Quorate. A name that ends with `_` stands for all that begin so.
const RELIED_ON: [(&str, &str); 12] = [
    ("access_control", "native"),
    ("authentication_chain", "native"),
    ("authentication_kerberos_", ""),
    ("authentication_ldap_simple_", ""),
    ("authorization_enable_admin_user_protection", "false"),
    ("authorization_enable_column_level_privilege", "false"),
    ("catalog_trash_expire_second", "86400"),
    ("dynamic_partition_enable", "true"),
    ("enable_authentication_kerberos", "false"),
    ("enable_password_reuse", "true"),
    ("enable_sql_blacklist", "false"),
    ("enable_validate_password", "false"),
];

/// The meaning of a value for a key that only StarRocks has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Foreign {
    /// The value changes nothing, and a warning is enough.
    Ignored,
    /// The value would promise something. Quorate always behaves as with the value given here.
    Always(&'static str),
}

impl Foreign {
    /// Judges a value. Returns `None` if the name is not that of such a key.
    pub fn of(name: &str, value: &str) -> Option<Self> {
        let name = name.trim().to_ascii_lowercase();
        let fits = |key: &str| key == name || key.ends_with('_') && name.starts_with(key);
        match RELIED_ON.iter().find(|(key, _)| fits(key)) {
            Some((_, only)) if only.eq_ignore_ascii_case(value.trim()) => Some(Self::Ignored),
            Some((_, only)) => Some(Self::Always(only)),
            None => IGNORED.split_whitespace().any(|key| key == name).then_some(Self::Ignored),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::KEYS;

    #[test]
    fn no_key_of_quorate_is_ignored() {
        for name in KEYS.iter().flat_map(|key| key.aliases.iter().chain([&key.name])) {
            assert_eq!(Foreign::of(name, "1"), None, "{name}");
        }
    }

    #[test]
    fn keys_that_protect_something_take_only_the_value_that_holds() {
        for (name, value, expected) in [
            (" Default_Replication_Num", "1", Some(Foreign::Ignored)),
            ("default_replication", "1", None),
            ("enable_validate_password", "FALSE", Some(Foreign::Ignored)),
            ("enable_validate_password", "true", Some(Foreign::Always("false"))),
            ("authentication_ldap_simple_server_host", "ldap", Some(Foreign::Always(""))),
        ] {
            assert_eq!(Foreign::of(name, value), expected, "{name}");
        }
    }
}
