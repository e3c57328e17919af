//! Finds the password of `root` and the CA for a command that calls a frontend of this machine.
//!
//! The files are in the frontend's data directory, so the system decides who may use them. They go
//! only to a port that this frontend holds at the moment.

use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use anyhow::anyhow;
use quorate::config::{self, Setting, Settings, TlsSettings, reader};
use quorate::proto::client::Consistency;
use quorate::security::{ROOT_PASSWORD, issuing_ca_file};
use quorate::server::{is_closed, user};
use quorate_refusal::is_error;
use quorate_wire::errors;
use tokio::time::timeout;

use super::{CONNECT_TIMEOUT, Client, HTTPS, execute_with, here};
use crate::Exit;
use crate::login::{LoginArguments, PASSWORD};
use crate::settings::{HOMES, variable, variables};

/// The keys that name the files.
const PATH_KEYS: [&str; 3] = ["meta_dir", "tls_dir", "root_password_file"];
/// The configuration of a tarball within its folder, and that of a package within the root.
const TARBALL_CONF: &str = "conf/fe.conf";
const PACKAGE_CONF: &str = "etc/quorate/fe.conf";

/// Returns the paths of each frontend that may be installed here: by the variables, in the working
/// directory, beside this program, and by the package.
pub fn installed() -> Vec<Settings> {
    let working = PathBuf::from(".");
    let mut places = Vec::new();
    let home = HOMES.into_iter().find_map(variable).map(PathBuf::from);
    if let Some(conf) = variable("QUORATE_CONF") {
        places.push((home.clone().unwrap_or_else(|| working.clone()), PathBuf::from(conf)));
    }

    // Another user could name any file as a password in a folder of theirs.
    let own_user = rustix::process::geteuid().as_raw();
    let is_own = working.metadata().is_ok_and(|found| found.uid() == own_user);
    let program = std::env::current_exe().unwrap_or_default();
    let above = |levels| program.ancestors().nth(levels).map(Path::to_owned);
    for home in [home, is_own.then_some(working), above(2)].into_iter().flatten() {
        places.push((home.clone(), home.join(TARBALL_CONF)));
    }
    for root in [above(3), Some(PathBuf::from("/"))].into_iter().flatten() {
        places.push((root.join("var/lib/quorate"), root.join(PACKAGE_CONF)));
    }
    places.iter().filter_map(|(home, conf)| paths(home, conf)).collect()
}

/// Returns the keys that name the files of a frontend which runs in the folder `home`.
fn paths(home: &Path, conf: &Path) -> Option<Settings> {
    let mut settings = Settings::new();
    if conf.is_file() {
        settings = config::parse(&conf.display().to_string(), &reader::read(conf).ok()?).ok()?.0;
    }
    settings.retain(|key, _| PATH_KEYS.contains(&key.as_str()));
    let home = std::path::absolute(home).ok()?;
    let of_home = |name: &str| HOMES.contains(&name).then(|| home.display().to_string());
    config::expand(&mut settings, |name| of_home(name).or_else(|| variable(name))).ok()?;
    settings.extend(config::from_environment(variables()));

    let absolute = |key: &str| {
        let path = config::text(&settings, key);
        let value = home.join(path).display().to_string();
        (!path.is_empty()).then(|| (key.to_owned(), Setting { value, source_name: String::new() }))
    };
    Some(PATH_KEYS.into_iter().filter_map(absolute).collect())
}

/// Returns a login with the files of the first of `frontends` that serves one of `addresses`.
pub async fn complete(
    login: &LoginArguments,
    addresses: &[&str],
    frontends: Vec<Settings>,
) -> LoginArguments {
    let mut login = login.clone();
    for settings in frontends {
        if let Ok(tls) = TlsSettings::read(&settings)
            && serves(&settings, addresses).await
        {
            let named = PathBuf::from(config::text(&settings, "root_password_file"));
            let mut files = [tls.secrets_dir.join(ROOT_PASSWORD), named].into_iter();
            login.root_password_file =
                files.find(|file| file.is_file() && File::open(file).is_ok());
            login.ca_file = login.ca_file.take().or_else(|| issuing_ca_file(&tls));
            break;
        }
    }
    login
}

/// Fails if a frontend refuses the password that [`complete`] has found in `file`.
///
/// `SET PASSWORD` does not change that file. The user has not named it, so a plain refusal would
/// not lead to the cause. The exit code for wrong usage also keeps a command from trying again.
pub(super) async fn check_password(mut client: Client, file: &Path) -> Result<(), Exit> {
    let probe = execute_with(&mut client, "SELECT 1", Consistency::Any, CONNECT_TIMEOUT);
    match timeout(CONNECT_TIMEOUT, probe).await {
        Ok(Err(error)) if is_error(&error, errors::ACCESS_DENIED) => Err(Exit::usage(anyhow!(
            "the password of root is no longer the one in {}: write the new password into that \
             file, or delete the file and log in with --user, --password-file or {PASSWORD}",
            file.display()
        ))),
        // The command's own calls report all other faults.
        _ => Ok(()),
    }
}

/// Returns whether a closed frontend runs with these settings, and listens at one of `addresses`.
async fn serves(settings: &Settings, addresses: &[&str]) -> bool {
    let meta_dir = Path::new(config::text(settings, "meta_dir"));
    if !is_closed(meta_dir) || !user(meta_dir).is_ok_and(|process| process.is_some()) {
        return false;
    }
    for address in addresses {
        let address = address.strip_prefix(HTTPS).unwrap_or(address);
        let Some((_, port)) = address.rsplit_once(':') else { continue };

        // An option of the start may have chosen the port, so the data directory must tell.
        let mut with_port = settings.clone();
        let setting = Setting { value: port.to_owned(), source_name: String::new() };
        with_port.insert("rpc_port".to_owned(), setting);
        if config::has_run_with(&with_port, &["rpc_port"]) && here(address).await.is_ok() {
            return true;
        }
    }
    false
}
