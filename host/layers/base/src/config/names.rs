//! Decides what a name means that an operator has written in a file, an option or a variable.

use super::keys::{KEYS, Key, Scope};
use super::reader::{letters, nearest};
use super::{ConfigError, Setting, Settings};

/// Keys without which a frontend lets more in, gives more away, or loses data.
const PROTECTING: [&str; 15] = [
    "meta_dir",
    "bind_address",
    "priority_networks",
    "trusted_networks",
    "trusted_proxies",
    "peer_networks",
    "tls",
    "tls_dir",
    "root_password_file",
    "storage_keys_file",
    "storage_keys_from_metadata",
    "module_trusted_keys",
    "require_module_signatures",
    "initial_members",
    "backup_location",
];

/// Names that other programs have for protecting keys.
const FOREIGN: [(&str, &[&str]); 4] = [
    ("meta_dir", &["data_dir", "metadata_dir", "meta_path", "meta_directory"]),
    (
        "tls",
        &[
            "ssl",
            "tls_mode",
            "enable_tls",
            "tls_enabled",
            "require_tls",
            "ssl_force_secure_transport",
        ],
    ),
    ("tls_dir", &["ssl_dir", "tls_path", "tls_directory", "ssl_keystore_location"]),
    ("root_password_file", &["root_password", "root_password_path", "root_pass_file"]),
];

/// Returns the key that a name means, in any case and with any signs between its words.
pub(super) fn key(name: &str) -> Option<&'static Key> {
    let name = letters(name);
    let name = name.strip_prefix("quorate").unwrap_or(&name);
    KEYS.iter().find(|key| key.aliases.iter().chain([&key.name]).any(|one| letters(one) == name))
}

/// Judges a name that sets nothing on a frontend, beside the `settings` that are known. Returns
/// the warning about it, which is `None` if it resembles no key. Shows no value, which may be a
/// secret.
///
/// # Errors
/// If the operator probably meant to protect something.
pub(super) fn unused(
    name: &str,
    setting: &Setting,
    settings: &Settings,
) -> Result<Option<String>, ConfigError> {
    let source_name = &setting.source_name;
    let stop =
        |message| ConfigError { source_name: source_name.clone(), message, transient: false };
    if let Some(key) = key(name).filter(|key| key.scope == Scope::Cluster) {
        let advice = "set it with ADMIN SET FRONTEND CONFIG";
        let what = format!("'{name}' is a setting of the whole cluster");
        if PROTECTING.contains(&key.name) && key.normal(&setting.value) != key.default {
            return Err(stop(format!("{what} and protects nothing here; remove it, and {advice}")));
        }
        return Ok(Some(format!("{source_name}: {what} and ignored here; {advice}")));
    }
    let near = nearest(name, KEYS.iter().map(|key| key.name));
    let is_foreign = |(right, others): &(&str, &[&str])| {
        !settings.contains_key(*right) && others.iter().any(|other| letters(other) == letters(name))
    };
    let is_on = !["", "false", "off"].contains(&setting.value.to_ascii_lowercase().as_str());
    let foreign = FOREIGN.into_iter().find(is_foreign).filter(|_| is_on).map(|(right, _)| right);
    match near.or(foreign) {
        Some(right) if PROTECTING.contains(&right) => Err(stop(format!(
            "unknown key '{name}'; did you mean {right}? That key protects something, so correct \
             the name or remove it"
        ))),
        Some(right) => Ok(Some(format!(
            "{source_name}: unknown key '{name}' is ignored; did you mean {right}?"
        ))),
        None => Ok(None),
    }
}
