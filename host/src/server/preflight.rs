//! Reads each file that a configuration names, so that a mistake in one stops the start and does
//! not reach the clients. Creates nothing. All functions block.

use std::io::ErrorKind;
use std::net::IpAddr;
use std::path::Path;

use quorate_wire::Description;

use super::{mounts, root_password};
use crate::cluster::membership::announce::is_reachable;
use crate::config::encoding;
use crate::config::reader::{self, Entry};
use crate::config::secrets::shown_path;
use crate::config::{ADDRESS_KEYS, Config, ConfigError, Port, has_data, text};
use crate::documents::{EngineKeys, Stores};
use crate::receivers::Receivers;
use crate::security::{Tls, TlsEffect};
use crate::state_machine::StateSummary;
use crate::storage::{Note, Notes, StateDirectories, StateStore};
use crate::types::{Address, NodeId};

/// The keys, besides those of the ports, without which a frontend starts but fails some callers.
const SERVING_KEYS: [&str; 9] = [
    "tls_dir",
    "trusted_networks",
    "peer_networks",
    "initial_members",
    "http_hosts",
    "allowed_origins",
    "storage_keys_file",
    "engine_keys_file",
    "receivers_file",
];

/// Checks the files of a configuration. Returns warnings about them. `joins` is true if the start
/// has helpers.
///
/// # Errors
/// The first file that cannot be used.
pub fn check_files(config: &Config, joins: bool) -> Result<Vec<String>, ConfigError> {
    let all = checks(config, joins).into_iter().map(|(_, result)| result);
    Ok(all.collect::<Result<Vec<_>, _>>()?.concat())
}

/// The warnings about a file, or the reason why it cannot be used.
type Checked = Result<Vec<String>, ConfigError>;

/// Returns the result for each key that names files, and for the settings that may have been lost.
pub(super) fn checks(config: &Config, joins: bool) -> Vec<(&'static str, Checked)> {
    let of_key = |key: &'static str, result: Result<Vec<String>, String>| {
        let source_name = config.source_of(key).to_owned();
        (key, result.map_err(|message| ConfigError { source_name, message, transient: false }))
    };
    // Files with keys are read at each use. A frontend with data may rely on another program that
    // brings them after the start.
    let may_wait = has_data(&config.meta_dir);
    let of_keys = |key: &'static str, file: Option<&Path>, result: Result<Vec<String>, String>| {
        let absent = file.filter(|file| may_wait && matches!(file.try_exists(), Ok(false)));
        let warning = absent.map(|file| {
            format!(
                "{}: {key} {} does not exist, so requests that need its keys fail; create it, or \
                 correct the path",
                config.source_of(key),
                shown_path(file)
            )
        });
        let (key, mut checked) = of_key(key, warning.map_or(result, |warning| Ok(vec![warning])));
        if let (Err(error), Some(file)) = (&mut checked, file) {
            // A wrong line stays wrong, but a program that brings a file may set its rights later.
            error.transient = encoding::read_bytes(file).is_err() && config.has_run_with(&[key]);
        }
        (key, checked)
    };
    let storage = config.storage_keys_file.as_deref();
    let engines = config.engine_keys_file.as_deref();
    let hidden = |(key, result): (&'static str, Checked)| {
        (key, result.map_err(|error| error.without_secrets(config.settings())))
    };
    let all = [
        of_key("root_password_file", first_password(config, joins)),
        of_keys("storage_keys_file", storage, Stores::of_frontend(config).check_keys()),
        of_keys("engine_keys_file", engines, EngineKeys::check(engines)),
        ("receivers_file", Receivers::open(config).map(|receivers| receivers.warnings())),
        ("tls_dir", certificates(config, joins)),
        ("priority_networks", lost_address(config, joins)),
        ("settings", lost_settings(config, joins)),
    ];
    let unmounted = mounts::check(config).err().map(|error| ("meta_dir", Err(error)));
    unmounted.into_iter().chain(all).map(hidden).collect()
}

/// Checks the files in `tls_dir` by a handshake. A frontend that is alone needs no certificate that
/// others accept, so it gets a warning.
fn certificates(config: &Config, joins: bool) -> Checked {
    let faults = Tls::new(config)?.faults();
    if let Some(fault) = faults.iter().find(|fault| fault.effect == TlsEffect::Isolated)
        && has_peers(config, joins)
    {
        let (source_name, message) = ("tls_dir".to_owned(), fault.message.clone());
        return Err(ConfigError { source_name, message, transient: false });
    }
    Ok(faults.into_iter().map(|fault| fault.message).collect())
}

/// Checks that a frontend which is registered in a network does not listen on this machine only.
/// The only frontend of a cluster still serves local clients, so the check only warns about it.
fn lost_address(config: &Config, joins: bool) -> Checked {
    if !config.bind_address.is_loopback() {
        return Ok(Vec::new());
    }
    let noted = Notes::Folder(config.meta_dir.clone()).get(Note::Host).ok().flatten();
    let registered = noted.or_else(|| Some(registered_address(&config.meta_dir)?.to_string()));
    let Some(host) = registered.filter(|host| !is_reachable(&config.frontend_address, host)) else {
        return Ok(Vec::new());
    };

    let message = format!(
        "this frontend is registered at {host}, but would listen only on {}, where no other \
         machine reaches it: set priority_networks or frontend_address as before",
        config.bind_address
    );
    if !has_peers(config, joins) {
        return Ok(vec![message]);
    }
    // With unchanged settings, the machine may get its address later.
    let transient = config.has_run_with(&ADDRESS_KEYS);
    let source_name = config.source_of("priority_networks").to_owned();
    Err(ConfigError { source_name, message, transient })
}

/// Names the keys that the last start has had and that nothing sets now, as after `fe.conf` was
/// replaced. Without its `tls_dir`, the other frontends would refuse this one.
fn lost_settings(config: &Config, joins: bool) -> Checked {
    if !config.has_run_with(&[]) {
        return Ok(Vec::new());
    }
    let keys = Port::ALL.map(Port::key).into_iter().chain(SERVING_KEYS);
    let lost: Vec<_> =
        keys.filter(|key| !config.is_set(key) && !config.has_run_with(&[*key])).collect();

    let notice = |key: &str| format!("{key} was set at the last start, and is not set now");
    if lost.contains(&"tls_dir") && has_peers(config, joins) {
        let message = format!(
            "{}, so the other frontends may refuse this one: set it again, or give it an empty \
             value if they use no such files either",
            notice("tls_dir")
        );
        return Err(ConfigError { source_name: "defaults".to_owned(), message, transient: false });
    }
    Ok(lost.into_iter().map(|key| notice(key) + "; set it again if callers rely on it").collect())
}

/// Returns whether a frontend has other frontends to talk to, or is about to.
pub(super) fn has_peers(config: &Config, joins: bool) -> bool {
    joins || config.members.initial.len() > 1 || !stored_peers(&config.meta_dir).is_empty()
}

/// Returns the other frontends in the state, or else those that this one has found when it joined.
pub(super) fn stored_peers(meta_dir: &Path) -> Vec<Address> {
    let Some(own) = stored(&meta_dir.join("identity"), "node") else { return Vec::new() };
    let state = StateDirectories::peek(&meta_dir.join("state"));
    if let Some(summary) = state.and_then(|state| StateSummary::read(state.view()).ok())
        && !summary.frontends.is_empty()
    {
        let others = summary.frontends.iter().filter(|(node, _)| node.0.to_string() != own);
        return others.map(|(_, frontend)| Address::of(frontend)).collect();
    }

    let members = encoding::read(&meta_dir.join("members")).unwrap_or_default();
    let other = |(_, entry): (usize, Entry)| match entry {
        Entry::Pair(node, address) if node != own => address.text.parse().ok(),
        _ => None,
    };
    reader::entries(&members).into_iter().filter_map(other).collect()
}

/// Checks the first password of `root`. Once the cluster exists, the file may be gone.
fn first_password(config: &Config, joins: bool) -> Result<Vec<String>, String> {
    let Some(file) = &config.root_password_file else { return Ok(Vec::new()) };
    let named = format!("root_password_file {}", shown_path(file));
    match root_password::peek(file) {
        Ok(Some(password)) if password.contains(" #") || password.starts_with(['"', '\'']) => {
            Ok(vec![format!("{named}: all of line 1 is the password, with any quotes and #")])
        }
        Ok(_) => Ok(Vec::new()),
        Err(error) if joins || has_data(&config.meta_dir) => Ok(vec![format!(
            "cannot use {named}: {error}. If root has a password, remove the key; if not, write \
             one into the file"
        )]),
        Err(error) if error.kind() == ErrorKind::NotFound => Err(format!(
            "cannot use {named}: {error}; write the first password of root into this file"
        )),
        Err(error) => Err(format!("cannot use {named}: {error}")),
    }
}

/// Lets a frontend keep the short name that `host_type = FQDN` has given it up to release 0.2, if
/// it has joined under that name or has a certificate for that name only. Returns a warning if it
/// does. Any other frontend registers its full name, as after each change of its address.
pub fn keep_short_name(config: &mut Config) -> Option<String> {
    let settings = config.settings();
    let is_chosen = matches!(text(settings, "frontend_address"), "" | "0.0.0.0")
        && text(settings, "host_type").eq_ignore_ascii_case("FQDN");
    if !is_chosen || !has_data(&config.meta_dir) {
        return None;
    }
    let (full, mut short) = (config.frontend_address.clone(), config.clone());
    short.frontend_address = full.split_once('.')?.0.to_owned();
    let node = stored(&config.meta_dir.join("identity"), "node");
    let joined = node.and_then(|node| stored(&config.meta_dir.join("members"), &node));
    let joined = joined.as_deref().and_then(|address| address.rsplit_once(':'));
    let has_joined =
        joined.is_some_and(|(host, _)| host.eq_ignore_ascii_case(&short.frontend_address));
    let needs_short = || Tls::new(config).is_err() && Tls::new(&short).is_ok();
    if !(has_joined || needs_short()) {
        return None;
    }
    *config = short;
    let short = &config.frontend_address;
    Some(format!(
        "this frontend keeps its short name {short}; to change it, set frontend_address = {full}"
    ))
}

/// Returns the IP address that a frontend has in its state, or else the one with which it has
/// joined. A restore and earlier releases leave no note of it. The start reports any damage later.
pub(super) fn registered_address(meta_dir: &Path) -> Option<IpAddr> {
    let node = stored(&meta_dir.join("identity"), "node")?;
    let in_state = || {
        let state = StateDirectories::peek(&meta_dir.join("state"))?;
        let summary = StateSummary::read(state.view()).ok()?;
        summary.frontends.get(&NodeId(node.parse().ok()?)).map(Address::of)
    };
    let address = in_state().or_else(|| stored(&meta_dir.join("members"), &node)?.parse().ok());
    address?.host.parse().ok()
}

/// Returns the descriptions of the modules in a data directory, or `None` if its state cannot be
/// read. Takes no lock. A frontend that runs may have more modules.
pub fn stored_modules(meta_dir: &Path) -> Option<Vec<Description>> {
    let state = StateDirectories::peek(&meta_dir.join("state"))?;
    StateSummary::read(state.view()).ok()?.descriptions().ok()
}

/// Returns a value of a text file in the data directory, without taking its lock.
pub(super) fn stored(file: &Path, key: &str) -> Option<String> {
    reader::entries(&encoding::read(file).ok()?).into_iter().find_map(|(_, entry)| match entry {
        Entry::Pair(name, value) if name == key => Some(value.text),
        _ => None,
    })
}
