//! Checks the module of a new cluster before anything is written. A cluster that is founded without
//! a usable module would run, but serve nobody.

use std::path::Path;

use anyhow::anyhow;
use quorate::config::secrets::shown_path;
use quorate::config::{Config, has_data};
use quorate::wasm::Runtime;

use crate::Exit;
use crate::edition::CATALOG;

/// Returns whether a start may found a cluster, alone or with the other initial members. `joins` is
/// true if it has helpers.
pub fn may_found(config: &Config, joins: bool) -> bool {
    let members = &config.members;
    let is_initial = members.initial.iter().any(|member| {
        member.port == config.edit_log_port
            && member.host.eq_ignore_ascii_case(&config.frontend_address)
    });
    !joins && !has_data(&config.meta_dir) && (is_initial || !members.is_set())
}

/// Checks the module of a start that [may found](may_found) a cluster, and returns a warning.
pub fn check_start(config: &Config, file: Option<&Path>) -> Result<Option<String>, Exit> {
    // An initial member that has lost its disk starts in the same way, and then needs no module.
    if config.members.is_set() && file.is_none() && CATALOG.is_none() {
        let warning = "this build contains no module: if the initial members have no cluster yet, \
                       start each of them with --module FILE";
        return Ok(Some(warning.to_owned()));
    }
    check(file).map(|()| None)
}

/// Checks that a new cluster has a module: this file, or else the program's catalog. Does not
/// compile the file, which can take minutes.
pub fn check(file: Option<&Path>) -> Result<(), Exit> {
    let Some(file) = file else {
        if CATALOG.is_some() {
            return Ok(());
        }
        return Err(Exit::usage(anyhow!(
            "a new cluster needs a module, and this build contains none: name your component \
             with --module FILE (docs/extend/own-cluster.md)"
        )));
    };

    let name = shown_path(file);
    let unread =
        |error: std::io::Error| Exit::usage(anyhow!("module file {name} cannot be read: {error}"));
    // A pipe can be read only once, and the frontend needs its bytes.
    if !file.metadata().map_err(unread)?.is_file() && !file.is_dir() {
        return Ok(());
    }
    let bytes = std::fs::read(file).map_err(unread)?;
    let unusable = |error| Exit::usage(anyhow!("module file {name} cannot be used: {error}"));
    Runtime::check_form(&bytes).map_err(unusable)
}
