//! The keys of object stores that engines such as Spark get from this frontend.
//!
//! Engines read and write the files of tables themselves. A module can put keys for them into an
//! answer: see [`BodyPart::Keys`](quorate_wire::BodyPart::Keys). These keys have a file of their
//! own, so that engines never get the keys with which the frontends work. They are in no log and in
//! no state, and nothing here can be printed with `Debug`.
//!
//! A section of the file has the keys for a folder or bucket. If it also names a role, its keys
//! stay here, and engines get [`temporary`] ones for the folders of one table. The keys of a
//! section `[sign URL]` stay here too, for the [`signer`].

mod address;
mod cloud;
mod file;
mod policy;
mod signer;
mod temporary;
#[cfg(test)]
mod tests;
mod xml;

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use bytes::Bytes;
use parking_lot::Mutex;
use quorate_wire::{Delegation, Failure, KeyScope, S3Request, errors};
use tokio::time::Instant;

use self::cloud::{CONTAINER, TEMPORARY};
use self::file::{UsableSections, parse};
use self::temporary::{Issuer, ROLE, Wanted, session_name};
use super::keys::{off_thread, read_file};
use super::{Location, Scheme, Stores, limit};
use crate::config::Config;

/// The configuration key that names the file.
const KEY: &str = "engine_keys_file";

/// Settings by name, as engines use them.
type Settings = BTreeMap<String, String>;

/// A section of the file.
#[derive(Clone)]
struct Section {
    /// True if its keys may write.
    writes: bool,
    /// True if its keys only sign requests, and no engine gets them.
    signs: bool,
    /// The folder or bucket that its keys open.
    folder: Location,
    settings: Settings,
}

/// Inode, ctime in seconds and nanoseconds, and length of a file. A tool that replaces the file can
/// keep its mtime, but not its ctime.
type Version = (u64, i64, i64, u64);

/// The keys that engines can get from this frontend.
pub struct EngineKeys {
    file: Option<PathBuf>,
    /// The sections that were read last, and the version of the file that had them.
    read: Mutex<Option<(Version, Arc<UsableSections>)>>,
    stores: Stores,
    issuer: Issuer,
}

impl EngineKeys {
    /// Creates the keys of a frontend. A change of `file` takes effect with the next answer.
    pub fn new(file: Option<PathBuf>) -> Self {
        Self::with_stores(file, Stores::of_process(None))
    }

    /// Creates the keys of the frontend with this configuration.
    pub fn of_frontend(config: &Config) -> Self {
        Self::with_stores(config.engine_keys_file.clone(), Stores::of_frontend(config))
    }

    /// Reads a file with keys now, and returns warnings about it. Blocks.
    ///
    /// # Errors
    /// If it cannot be used.
    pub fn check(file: Option<&Path>) -> Result<Vec<String>, String> {
        let Some(file) = file else { return Ok(Vec::new()) };
        read_file(KEY, file, parse).map(|(_, warnings)| warnings)
    }

    /// Creates keys whose sections with a role and without keys use the identity of `stores`.
    fn with_stores(file: Option<PathBuf>, stores: Stores) -> Self {
        Self { file, read: Mutex::default(), stores, issuer: Issuer::new() }
    }

    /// Returns the keys for the files in `folders`, as the members of a JSON object. With `writes`,
    /// they may write there, unless the file only has keys that read. Engines get new ones at the
    /// path `renewal`.
    ///
    /// # Errors
    /// If this frontend has no keys for one of the folders, or cannot read the file, or if nobody
    /// issues temporary keys before the deadline, or if no policy can limit them to the folders.
    pub async fn members(
        &self,
        folders: &[String],
        writes: bool,
        renewal: &str,
        deadline: Instant,
    ) -> Result<Bytes, Failure> {
        let wanted = Delegation::Keys(KeyScope::new(folders, writes, renewal));
        self.delegate(&wanted, &[], deadline).await
    }

    /// Returns the keys or the signature that a module has allowed, as members of a JSON object.
    /// The store logs the names of `users`, if it can.
    pub async fn delegate(
        &self,
        wanted: &Delegation,
        users: &[String],
        deadline: Instant,
    ) -> Result<Bytes, Failure> {
        match wanted {
            Delegation::Keys(scope) => {
                Ok(without_braces(&self.vend(scope, "", users, deadline).await?))
            }
            Delegation::KeysWithDefaults(scope, defaults) => {
                let mut settings = defaults.clone();
                let uploads = settings.remove(Delegation::UPLOADS).unwrap_or_default();
                settings.extend(self.vend(scope, &uploads, users, deadline).await?);
                Ok(without_braces(&settings))
            }
            Delegation::Signature(request) => self.sign(request).await,
            _ => Err(unknown_delegation()),
        }
    }

    async fn sign(&self, request: &S3Request) -> Result<Bytes, Failure> {
        let folders = locations(&request.folders)?;
        let usable = self.sections().await.map_err(unavailable)?;
        let fitting = usable.sections.iter().filter(|it| it.signs && it.opens(&folders));
        let section = fitting.max_by_key(|section| section.folder.as_str().len());
        let lack = || {
            format!(
                "this frontend has no keys that sign for {}: add a section [sign URL] for the \
                 location or its bucket to the file that engine_keys_file in fe.conf names",
                folders.first().map_or("", Location::as_str)
            )
        };
        let section = usable.confirm(section, &folders, lack).map_err(unavailable)?;
        let store = self.store(section, &folders).await?.store;
        Ok(without_braces(&signer::sign(&section.at(&store), request, SystemTime::now())?))
    }

    /// Returns the settings with the keys for a scope. `uploads` is the value of
    /// [`Delegation::UPLOADS`].
    async fn vend(
        &self,
        scope: &KeyScope,
        uploads: &str,
        users: &[String],
        deadline: Instant,
    ) -> Result<Settings, Failure> {
        let (folders, written) = (locations(&scope.folders)?, locations(&scope.written)?);
        let uploads = policy::parse_uploads(uploads, &folders)?;
        let usable = self.sections().await.map_err(unavailable)?;
        let writes = !written.is_empty();
        let writes_all = writes && !scope.is_confined;
        let section = choose(&usable.sections, &folders, writes, writes_all);
        let section = usable.confirm(section, &folders, || missing(&folders, writes_all));
        let section = section.map_err(unavailable)?;
        let chosen = self.store(section, &folders).await?;
        let section = section.at(&chosen.store);
        let settings = match section.is_temporary() {
            false => section.settings,
            true => {
                let may_write = section.writes && (writes_all || !section.is_wide());
                let wanted = Wanted {
                    session: session_name(users),
                    written: if may_write { written } else { Vec::new() },
                    uploads: if may_write { uploads } else { Vec::new() },
                    is_brief: scope.is_brief,
                    folders,
                    settings: section.settings.clone(),
                };
                let mut settings = self.issuer.keys(wanted, &chosen, limit(deadline)).await?;
                settings.insert(section.renewal().to_owned(), scope.renewal.clone());
                settings
            }
        };
        Ok(settings)
    }

    /// Returns the sections of the file. Reads the file only if it has changed.
    async fn sections(&self) -> Result<Arc<UsableSections>, String> {
        let Some(file) = &self.file else { return Ok(Arc::default()) };
        // Looked up before the file is read, so that a change meanwhile is noticed next time.
        let version = version(file).await;
        let known = self.read.lock().clone();
        if let Some((known, sections)) = known
            && version == Some(known)
        {
            return Ok(sections);
        }
        let file = file.clone();
        let parse = |text: &str| Ok((UsableSections::parse(text), Vec::new()));
        let (sections, _) = off_thread(move || read_file(KEY, &file, parse)).await?;
        for (reason, _) in &sections.slips {
            crate::logging::warn!("{reason}; the other sections stay in force");
        }
        let sections = Arc::new(sections);
        *self.read.lock() = version.map(|version| (version, Arc::clone(&sections)));
        Ok(sections)
    }
}

/// Returns the failure for a part of an answer that is no [`Delegation`] of this release.
pub fn unknown_delegation() -> Failure {
    unavailable("the module asks for keys in an unknown form: upgrade this frontend".to_owned())
}

fn locations(folders: &[String]) -> Result<Vec<Location>, Failure> {
    folders.iter().map(|folder| Location::parse(folder)).collect()
}

fn without_braces(object: &impl serde::Serialize) -> Bytes {
    let object = serde_json::to_vec(object).expect("texts can be written as JSON");
    let members = 1..object.len() - 1;
    Bytes::from(object).slice(members)
}

async fn version(file: &Path) -> Option<Version> {
    let found = tokio::fs::metadata(file).await.ok()?;
    Some((found.ino(), found.ctime(), found.ctime_nsec(), found.len()))
}

fn unavailable(reason: String) -> Failure {
    Failure::of(errors::STORAGE_UNREACHABLE, reason)
}

fn missing(folders: &[Location], writes: bool) -> String {
    let folder = folders.first().map_or("", Location::as_str);
    let access = if writes { "write" } else { "read" };
    format!(
        "this frontend has no keys for engines that {access} {folder}: add a section for the \
         location or its bucket to the file that engine_keys_file in fe.conf names"
    )
}

impl Section {
    fn opens(&self, folders: &[Location]) -> bool {
        !folders.is_empty() && folders.iter().all(|one| one.is_in(&self.folder))
    }

    /// Returns whether engines get temporary keys instead of those in the section.
    fn is_temporary(&self) -> bool {
        self.settings.contains_key(ROLE) || self.settings.contains_key(TEMPORARY)
    }

    /// Returns whether temporary keys open a whole container, and not only the wanted folders.
    fn is_wide(&self) -> bool {
        self.settings.get(TEMPORARY).is_some_and(|extent| extent == CONTAINER)
    }

    /// Returns the setting that tells engines at which path they renew temporary keys.
    fn renewal(&self) -> &'static str {
        match self.folder.scheme() {
            Scheme::Azure => "adls.refresh-credentials-endpoint",
            Scheme::Google => "gcs.oauth2.refresh-credentials-endpoint",
            Scheme::S3 | Scheme::File => "client.refresh-credentials-endpoint",
        }
    }
}

/// Returns the section for these folders: one with the wanted access if possible, and the one with
/// the longest name among these. Lasting keys cannot be limited, so those that write need
/// `writes_all`.
fn choose<'a>(
    sections: &'a [Section],
    folders: &[Location],
    writes: bool,
    writes_all: bool,
) -> Option<&'a Section> {
    let fits = |section: &&Section| {
        let opens = !section.signs && section.opens(folders);
        opens && (writes_all || !section.writes || section.is_temporary())
    };
    let fitting = sections.iter().filter(fits);
    fitting.max_by_key(|section| (section.writes == writes, section.folder.as_str().len()))
}
