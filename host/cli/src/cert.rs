//! `quorate cert`: makes the files of `tls_dir`, so that operators need no other tool.
//!
//! Private keys can be read by their owner only. No file is ever overwritten.

use std::fs::{self, DirBuilder, OpenOptions};
use std::io::Write;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use clap::builder::RangedI64ValueParser;
use clap::{Args, Subcommand};
use quorate::security::issue::{Issued, authority, secret};
use quorate::security::{CA, CA_KEY, NODE, SECRET};

use super::{Exit, table};

/// Rights of folders, of private files and of others.
const FOLDER_MODE: u32 = 0o700;
const PRIVATE_MODE: u32 = 0o600;
const PUBLIC_MODE: u32 = 0o644;

/// Accepts between one day and a hundred years.
fn valid_days() -> RangedI64ValueParser<u32> {
    clap::value_parser!(u32).range(1..=36500)
}

#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    verb: Verb,
}

/// The folder with the CA.
#[derive(Args)]
struct Folder {
    /// Directory with the CA, to which files are written
    #[arg(long, default_value = "certs", value_name = "DIR")]
    dir: PathBuf,
}

#[derive(Subcommand)]
#[expect(clippy::enum_variant_names, reason = "clap makes the names of the commands from these")]
enum Verb {
    /// Make the CA of a cluster: ca.crt for everybody, and ca.key, which issues certificates
    CreateCa {
        #[command(flatten)]
        folder: Folder,
        /// Name of the CA
        #[arg(long, default_value = "Quorate CA")]
        name: String,
        /// Number of days for which the CA is valid
        #[arg(long, default_value_t = 3650, value_parser = valid_days())]
        days: u32,
    },
    /// Make a directory with the certificate and the key of a frontend: its tls_dir
    CreateNode {
        /// Names and IP addresses at which others reach the frontend; its frontend_address first
        #[arg(required = true)]
        hosts: Vec<String>,
        #[command(flatten)]
        folder: Folder,
        /// Directory to create (default: named after the first host, in the directory of the CA)
        #[arg(long, value_name = "DIR")]
        out: Option<PathBuf>,
        /// Number of days for which the certificate is valid
        #[arg(long, default_value_t = 825, value_parser = valid_days())]
        days: u32,
    },
    /// Make a certificate with which a user logs in without a password
    CreateClient {
        /// Name of the user
        user: String,
        #[command(flatten)]
        folder: Folder,
        /// Number of days for which the certificate is valid
        #[arg(long, default_value_t = 825, value_parser = valid_days())]
        days: u32,
    },
    /// Make a secret for all frontends of a cluster, which they can use instead of certificates
    CreateSecret(Folder),
}

pub fn run(arguments: &Arguments) -> Result<(), Exit> {
    let (written, next) = match &arguments.verb {
        Verb::CreateCa { folder, name, days } => create_ca(&folder.dir, name, *days),
        Verb::CreateNode { hosts, folder, out, days } => {
            create_node(&folder.dir, out.as_deref(), hosts, *days)
        }
        Verb::CreateClient { user, folder, days } => create_client(&folder.dir, user, *days),
        Verb::CreateSecret(folder) => create_secret(&folder.dir),
    }
    .map_err(Exit::usage)?;
    for path in written {
        table::print(&format!("wrote {}", path.display()))?;
    }
    table::print_error(&format!("next: {next}"));
    Ok(())
}

/// The files that a command has written, and the advice what to do with them.
type Done = (Vec<PathBuf>, String);

fn create_ca(dir: &Path, name: &str, days: u32) -> anyhow::Result<Done> {
    let Issued { certificate, key } = authority(name, days)?;
    let files = [(CA, certificate, PUBLIC_MODE), (CA_KEY, key, PRIVATE_MODE)];
    let next = format!(
        "quorate cert create-node --dir {} HOST, for each frontend, or give each frontend both \
         files (docs/operate/secure.md); whoever has {CA_KEY} can log in as anybody",
        dir.display()
    );
    Ok((write_all(dir, files)?, next))
}

fn create_node(
    dir: &Path,
    out: Option<&Path>,
    hosts: &[String],
    days: u32,
) -> anyhow::Result<Done> {
    if let Some(host) = hosts.iter().find(|host| host.starts_with('.')) {
        bail!("'{host}' is no host name");
    }
    let ca = read_ca(dir)?;
    let Issued { certificate, key } = ca.issue_for_frontend(hosts, days)?;
    let out = out.map_or_else(|| dir.join(hosts[0].replace('*', "_")), Path::to_owned);
    let files = [
        (CA, ca.certificate, PUBLIC_MODE),
        (NODE.0, certificate, PUBLIC_MODE),
        (NODE.1, key, PRIVATE_MODE),
    ];
    let written = write_all(&out, files)?;
    let next = format!("copy {} to the machine of the frontend and set tls_dir", out.display());
    Ok((written, next))
}

fn create_client(dir: &Path, user: &str, days: u32) -> anyhow::Result<Done> {
    let is_name = !user.is_empty() && !user.starts_with('.') && !user.contains(['/', '\0']);
    ensure!(is_name, "'{}' cannot be the name of a file", user.escape_debug());
    let Issued { certificate, key } = read_ca(dir)?.issue_for_user(user, days)?;
    let (certificate_name, key_name) = (format!("{user}.crt"), format!("{user}.key"));
    let files = [
        (certificate_name.as_str(), certificate, PUBLIC_MODE),
        (key_name.as_str(), key, PRIVATE_MODE),
    ];
    let next = format!("give both files and {CA} to the user; CREATE USER '{user}' if it is new");
    Ok((write_all(dir, files)?, next))
}

fn create_secret(dir: &Path) -> anyhow::Result<Done> {
    let written = write_all(dir, [(SECRET, format!("{}\n", secret()), PRIVATE_MODE)])?;
    let next = "copy the file to the tls_dir of each frontend".to_owned();
    Ok((written, next))
}

fn read_ca(dir: &Path) -> anyhow::Result<Issued> {
    let read = |name: &str| {
        let path = dir.join(name);
        let advice = "make a CA with `quorate cert create-ca`, or name its directory with --dir";
        quorate::config::encoding::read(&path)
            .with_context(|| format!("cannot read {}: {advice}", path.display()))
    };
    Ok(Issued { certificate: read(CA)?, key: read(CA_KEY)? })
}

/// Writes new files into a folder, all or none. Creates the folder if it is absent.
fn write_all<const COUNT: usize>(
    dir: &Path,
    files: [(&str, String, u32); COUNT],
) -> anyhow::Result<Vec<PathBuf>> {
    let created = DirBuilder::new().recursive(true).mode(FOLDER_MODE).create(dir);
    created.with_context(|| format!("cannot create {}", dir.display()))?;
    if let Some((name, ..)) = files.iter().find(|(name, ..)| dir.join(name).exists()) {
        bail!("{} exists; nothing was written", dir.join(name).display());
    }
    let mut written = Vec::new();
    for (name, text, mode) in files {
        let path = dir.join(name);
        let file = OpenOptions::new().write(true).create_new(true).mode(mode).open(&path);
        let done = file.and_then(|mut file| {
            written.push(path.clone());
            file.write_all(text.as_bytes())?;
            file.sync_all()
        });
        if let Err(error) = done {
            // The first error is the one to report.
            written.iter().for_each(|path| drop(fs::remove_file(path)));
            return Err(error).with_context(|| format!("cannot write {}", path.display()));
        }
    }
    Ok(written)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    fn mode(path: &Path) -> u32 {
        path.metadata().unwrap().permissions().mode() & 0o777
    }

    #[test]
    fn nothing_is_made_without_a_ca_and_nothing_is_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let certs = dir.path().join("certs");
        let hosts = ["fe1.example".to_owned()];
        let error = create_node(&certs, None, &hosts, 1).unwrap_err().to_string();
        assert!(error.contains("create-ca"), "{error}");
        assert!(!certs.exists());
        create_ca(&certs, "Test CA", 1).unwrap();
        let before = fs::read(certs.join(CA)).unwrap();
        fs::remove_file(certs.join(CA_KEY)).unwrap();
        let error = create_ca(&certs, "Test CA", 1).unwrap_err().to_string();
        assert!(error.contains("ca.crt exists"), "{error}");
        assert_eq!(fs::read(certs.join(CA)).unwrap(), before);
        assert!(!certs.join(CA_KEY).exists(), "all files or none");
    }

    #[test]
    fn only_their_owner_reads_keys_and_secrets() {
        let dir = tempfile::tempdir().unwrap();
        let certs = dir.path().join("certs");
        create_ca(&certs, "Test CA", 1).unwrap();
        create_node(&certs, None, &["fe1.example".to_owned(), "10.0.0.1".to_owned()], 1).unwrap();
        create_client(&certs, "jack", 1).unwrap();
        create_secret(&certs).unwrap();
        for private in ["ca.key", "fe1.example/node.key", "jack.key", "cluster.secret"] {
            assert_eq!(mode(&certs.join(private)), PRIVATE_MODE, "{private}");
        }
        assert_eq!(mode(&certs), FOLDER_MODE);
        assert_eq!(mode(&certs.join("fe1.example")), FOLDER_MODE);
    }

    #[test]
    fn a_user_or_a_host_cannot_lead_to_another_folder() {
        let dir = tempfile::tempdir().unwrap();
        create_ca(dir.path(), "Test CA", 1).unwrap();
        for name in ["", "../jack", "a/b", ".hidden"] {
            assert!(create_client(dir.path(), name, 1).is_err(), "{name}");
            assert!(create_node(dir.path(), None, &[name.to_owned()], 1).is_err(), "{name}");
        }
    }
}
