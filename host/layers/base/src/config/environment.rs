//! Settings from environment variables.

use super::{ConfigError, Scope, Setting, Settings, forms, names};

/// Returns the key that a variable of StarRocks' start scripts stands for.
pub(super) fn key_of_script(name: &str) -> Option<&'static str> {
    match name {
        "LOG_DIR" => Some("sys_log_dir"),
        "PID_DIR" => Some("pid_dir"),
        _ => None,
    }
}

/// Returns the settings from `LOG_DIR` and `PID_DIR`, the variables of StarRocks' start scripts.
/// All other sources override them.
pub fn from_scripts(variables: impl Iterator<Item = (String, String)>) -> Settings {
    let setting = |(name, value): (String, String)| {
        Some((key_of_script(&name)?.to_owned(), Setting { value, source_name: name }))
    };
    variables.filter_map(setting).collect()
}

/// Returns the settings from the environment: variables named `QUORATE_` plus a known key. Ignores
/// other variables, and keys that can only be set for the whole cluster.
pub fn from_environment(variables: impl Iterator<Item = (String, String)>) -> Settings {
    let known = |(name, setting): (String, Setting)| Some((local_key(&name)?.to_owned(), setting));
    let all = variables.filter_map(ours).filter_map(known);
    all.filter(|(name, setting)| !forms::is_unset(name, &setting.value)).collect()
}

/// Returns warnings about the variables that [`from_environment`] ignores and that resemble a key.
/// `settings` are those of all sources.
///
/// # Errors
/// If one of them was probably meant to protect something.
pub fn check_environment(
    variables: &[(String, String)],
    settings: &Settings,
) -> Result<Vec<String>, ConfigError> {
    let all = variables.iter().cloned().filter_map(ours);
    let unused = all.filter(|(name, _)| local_key(name).is_none());
    let judge = |(name, setting): (String, Setting)| names::unused(&name, &setting, settings);
    unused.map(judge).filter_map(Result::transpose).collect()
}

fn local_key(name: &str) -> Option<&'static str> {
    names::key(name).filter(|key| key.scope != Scope::Cluster).map(|key| key.name)
}

/// Returns the name after the prefix, and the setting. Passes over the variables by which
/// Kubernetes and Docker describe a service whose name begins with that of this program.
fn ours((source_name, value): (String, String)) -> Option<(String, Setting)> {
    let name = source_name.to_ascii_lowercase();
    let is_link = ["tcp://", "udp://", "sctp://"].iter().any(|scheme| value.starts_with(scheme));
    let is_of_service = (is_link && name.contains("_port"))
        || ["_service_host", "_service_port", "_tcp_", "_udp_"]
            .iter()
            .any(|part| name.contains(part));
    let name = name.strip_prefix("quorate_").filter(|_| !is_of_service)?;
    Some((name.to_owned(), Setting { value, source_name }))
}
