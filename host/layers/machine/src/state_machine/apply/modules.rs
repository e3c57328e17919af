//! Commands that install and retire modules: chunks, installation, acknowledgement, retirement.

use std::sync::Arc;

use bytes::Bytes;
use quorate_wire::{Api, Codec, Description, errors};

use super::activation::with_name;
use super::frontends::check_version;
use super::host::{Halt, Host, refuse, refuse_with};
use crate::state_machine::keys;
use crate::state_machine::modules::{LARGE_FILE_BYTES, read_chunks};
use crate::state_machine::registry::{Installed, Upload};
use crate::types::{Feature, ModuleDigest, ModuleManifest, NodeId};
use crate::wasm::{Needs, imports_rules};

/// Largest chunk, in bytes. A larger one is refused.
pub const CHUNK_BYTES_MAX: usize = 256 << 10;

/// Largest module file, in bytes. Chunks beyond it are refused.
pub const FILE_BYTES_MAX: u64 = 16 << 20;

/// Maximum number of unfinished uploads. A further one replaces the one that was idle the longest.
pub const UPLOADS_MAX: usize = 8;

/// Maximum number of installed modules. Further ones are refused.
pub const INSTALLED_MAX: usize = 256;

/// Maximum number of retired modules whose manifests are kept. A further one replaces the one that
/// was retired first.
pub const RETIRED_MAX: usize = 256;

/// Maximum number of chunks in a file. More are refused. This rules out files of tiny chunks.
const CHUNKS_MAX: u32 = 1024;

/// Longest stored reason why a frontend cannot run a module, in bytes. The rest is cut off.
const REASON_BYTES_MAX: usize = 1 << 10;

const NAME_BYTES_MAX: usize = 64;
const VERSION_BYTES_MAX: usize = 64;

impl Host<'_> {
    pub fn put_chunk(
        &mut self,
        digest: ModuleDigest,
        index: u32,
        bytes: Bytes,
    ) -> Result<u64, Halt> {
        if self.registry.installed(digest).is_ok() {
            return Ok(0);
        }
        let touched = self.context.lsn;
        let start = Upload { chunks: 0, size_bytes: 0, touched };
        let mut upload = self.registry.uploads.get(&digest).copied().unwrap_or(start);
        let key = keys::chunk(digest, index);
        if index < upload.chunks && self.overlay.get(&key)?.as_ref() == Some(&bytes) {
            return Ok(0);
        }
        if index == 0 {
            // This starts the file, or starts it again with other content or other sizes of chunks.
            (0..upload.chunks).for_each(|index| self.overlay.delete(keys::chunk(digest, index)));
            upload = start;
        }
        if index != upload.chunks {
            let expected = upload.chunks;
            return Err(refuse(format!("chunk {expected} of the module comes next, not {index}")));
        }
        let size_bytes = upload.size_bytes + bytes.len() as u64;
        if bytes.is_empty() || bytes.len() > CHUNK_BYTES_MAX {
            return Err(refuse(format!("a chunk has 1 to {CHUNK_BYTES_MAX} bytes")));
        }
        if size_bytes > FILE_BYTES_MAX || index >= CHUNKS_MAX {
            let message =
                format!("a module has at most {FILE_BYTES_MAX} bytes and {CHUNKS_MAX} chunks");
            return Err(refuse(message));
        }
        let upload = Upload { chunks: index + 1, size_bytes, touched };
        self.registry.uploads.insert(digest, upload);
        self.put(keys::upload(digest), upload.pack());
        self.put(key, bytes);
        self.drop_idle_upload(digest);
        Ok(1)
    }

    pub fn install(
        &mut self,
        manifest: ModuleManifest,
        signature: Option<String>,
    ) -> Result<u64, Halt> {
        let digest = manifest.digest;
        if let Ok(installed) = self.registry.installed(digest) {
            // Frontends drop the machine code of large modules, and now compile this one again.
            let is_large = installed.manifest.size_bytes >= LARGE_FILE_BYTES;
            let is_used = installed.description.is_rule()
                || self.registry.find_active(digest).is_some()
                || self.registry.places().any(|(_, place)| {
                    place.scheduled.as_ref().is_some_and(|one| one.order.to == digest)
                });
            if self.registry.level.has(Feature::RenewedAcknowledgements) && is_large && !is_used {
                self.forget_acknowledgements(digest);
            }
            return Ok(0);
        }
        let there = self.registry.modules.values();
        if there.filter(|module| module.retired.is_none()).count() >= INSTALLED_MAX {
            let message = format!(
                "{INSTALLED_MAX} modules are installed, which is the maximum; remove one with \
                 RETIRE MODULE first"
            );
            return Err(refuse(message));
        }
        let description = check_description(&manifest.description)?;
        if let Some(Needs { level, .. }) =
            Api::of_description(&manifest.description).as_ref().map(Needs::of_api)
            && self.registry.level < level
        {
            // Earlier releases cannot read this description, so they refuse too.
            return Err(refuse(format!(
                "the module needs level {level}; run `quorate upgrade` first"
            )));
        }
        let Description { name, version, .. } = &description;
        let same = |other: &Installed| {
            other.description.name == *name
                && other.description.version == *version
                && other.manifest.digest != digest
        };
        if self.registry.modules.values().any(same) {
            let message = format!(
                "module '{name}@{version}' exists with other content; give the new file another \
                 version"
            );
            return Err(refuse_with(errors::ALREADY_EXISTS, message));
        }
        self.check_kind_of_name(&description)?;
        let file = self.check_file(&manifest)?;
        let signed = self.registry.verify(&file, signature).map_err(Halt::Refused)?;
        self.registry.uploads.remove(&digest);
        self.overlay.delete(keys::upload(digest));
        if self.registry.modules.contains_key(&digest) {
            // The module was retired. The digest covers deletions, so rows are deleted only if they
            // can exist.
            self.overlay.delete(keys::retired(digest));
            self.overlay.delete(keys::signature(digest));
        }
        self.put(keys::manifest(digest), manifest.pack());
        if let Some(signed) = &signed {
            self.put(keys::signature(digest), signed.pack());
        }
        if self.registry.level.has(Feature::CommitRules) && imports_rules(&file) {
            self.put(keys::rule_asker(digest), true.pack());
            self.registry.rules.askers.insert(digest);
        }
        let shipped = self.registry.modules.get(&digest).and_then(|known| known.shipped.clone());
        let installed =
            Installed { signed, shipped, ..Installed::new(manifest, Arc::new(description)) };
        self.registry.modules.insert(digest, installed);
        Ok(1)
    }

    /// Refuses a rule with the name of a module, and a module with the name of a rule.
    fn check_kind_of_name(&self, description: &Description) -> Result<(), Halt> {
        let (name, is_rule) = (&description.name, self.registry.is_rule(description));
        let is_other_kind = |other: &Installed| {
            other.retired.is_none()
                && other.description.name == *name
                && self.registry.is_rule(&other.description) != is_rule
        };
        let has_rows = is_rule && self.registry.schemas.contains_key(name);
        if !has_rows && !self.registry.modules.values().any(is_other_kind) {
            return Ok(());
        }
        let (new, old) = if is_rule { ("rule", "module") } else { ("module", "rule") };
        let message = format!("'{name}' is the name of a {old}; give the {new} another name");
        Err(refuse_with(errors::ALREADY_EXISTS, message))
    }

    /// Removes a module's file. The manifest stays until [`RETIRED_MAX`] other modules were retired
    /// later.
    pub fn retire(&mut self, digest: ModuleDigest) -> Result<u64, Halt> {
        let module = self.registry.installed(digest).map_err(Halt::Refused)?.clone();
        let name = self.registry.module_name(digest);
        let used = |by: &str| Err(refuse(format!("{name} is {by}")));
        if let Some(active) = self.registry.find_active(digest) {
            return match active.place() {
                None => used("active"),
                Some(name) => used(&format!("active; run DEACTIVATE MODULE '{name}' first")),
            };
        }
        for (at, place) in self.registry.places() {
            if place.scheduled.as_ref().is_some_and(|one| one.order.to == digest) {
                let advice = "scheduled to be activated; run CANCEL MODULE ACTIVATION first";
                return used(&with_name(advice.to_owned(), at));
            }
        }
        if let Some(user) = self.registry.rules.users(digest).next() {
            return used(&format!(
                "used by module '{user}'; remove its bindings first: the catalog lists them in \
                 SHOW COMMIT RULES"
            ));
        }
        if self.registry.rules.askers.remove(&digest) {
            self.overlay.delete(keys::rule_asker(digest));
        }
        let (_, chunks) = read_chunks(&module.manifest, |key| self.overlay.get(key))?;
        chunks.into_iter().for_each(|key| self.overlay.delete(key));
        self.forget_acknowledgements(digest);
        let lsn = self.context.lsn;
        self.put(keys::retired(digest), lsn.pack());
        if let Some(module) = self.registry.modules.get_mut(&digest) {
            module.retired = Some(lsn);
        }
        self.forget_retired();
        Ok(1)
    }

    /// Records that an installed module came with the program of a release.
    pub fn mark_shipped(&mut self, digest: ModuleDigest, release: String) -> Result<u64, Halt> {
        check_version(&release)?;
        if self.registry.installed(digest).map_err(Halt::Refused)?.shipped.is_some() {
            return Ok(0);
        }
        self.put(keys::shipped(digest), release.pack());
        if let Some(module) = self.registry.modules.get_mut(&digest) {
            module.shipped = Some(release);
        }
        Ok(1)
    }

    pub fn forget_acknowledgements(&mut self, digest: ModuleDigest) {
        let Some(module) = self.registry.modules.get_mut(&digest) else { return };
        for (node, _) in std::mem::take(&mut module.acknowledgements) {
            self.overlay.delete(keys::acknowledgement(digest, node));
        }
    }

    /// Forgets all retired modules except the latest [`RETIRED_MAX`].
    fn forget_retired(&mut self) {
        let retired = self.registry.modules.iter();
        let mut retired: Vec<_> =
            retired.filter_map(|(digest, module)| Some((module.retired?, *digest))).collect();
        if retired.len() <= RETIRED_MAX {
            return;
        }
        retired.sort_unstable();
        for (_, digest) in &retired[..retired.len() - RETIRED_MAX] {
            let rows = [keys::manifest(*digest), keys::retired(*digest), keys::signature(*digest)];
            rows.into_iter().for_each(|key| self.overlay.delete(key));
            if self.registry.modules.remove(digest).is_some_and(|gone| gone.shipped.is_some()) {
                self.overlay.delete(keys::shipped(*digest));
            }
        }
    }

    pub fn acknowledge(
        &mut self,
        node: NodeId,
        digest: ModuleDigest,
        mut refusal: Option<String>,
    ) -> Result<u64, Halt> {
        if let Some(reason) = &mut refusal {
            reason.truncate(reason.floor_char_boundary(REASON_BYTES_MAX));
        }
        if !self.registry.frontends.contains_key(&node) {
            return Err(refuse(format!("frontend {node} is not registered")));
        }
        let module = self.registry.installed(digest).map_err(Halt::Refused)?;
        if module.acknowledgements.get(&node) == Some(&refusal) {
            return Ok(0);
        }
        let row = refusal.pack();
        if let Some(module) = self.registry.modules.get_mut(&digest) {
            module.acknowledgements.insert(node, refusal);
        }
        self.put(keys::acknowledgement(digest, node), row);
        Ok(1)
    }

    /// Returns the uploaded file if it is complete and matches the manifest.
    fn check_file(&self, manifest: &ModuleManifest) -> Result<Vec<u8>, Halt> {
        let upload = self.registry.uploads.get(&manifest.digest);
        let (here, of) = (upload.map_or(0, |upload| upload.size_bytes), manifest.size_bytes);
        if here == 0 || here != of {
            return Err(refuse(format!(
                "only {here} of the module's {of} bytes were uploaded; install the file again"
            )));
        }
        let (file, _) = read_chunks(manifest, |key| self.overlay.get(key))?;
        if ModuleDigest::of(&file) != manifest.digest {
            return Err(refuse(
                "the uploaded file does not have the digest of the module; install the file again",
            ));
        }
        Ok(file)
    }

    fn drop_idle_upload(&mut self, kept: ModuleDigest) {
        if self.registry.uploads.len() <= UPLOADS_MAX {
            return;
        }
        let others = self.registry.uploads.iter().filter(|(digest, _)| **digest != kept);
        let idle = others.min_by_key(|(digest, upload)| (upload.touched, **digest));
        let Some((digest, upload)) = idle.map(|(digest, upload)| (*digest, *upload)) else {
            return;
        };
        self.registry.uploads.remove(&digest);
        self.overlay.delete(keys::upload(digest));
        (0..upload.chunks).for_each(|index| self.overlay.delete(keys::chunk(digest, index)));
    }
}

fn check_description(packed: &[u8]) -> Result<Description, Halt> {
    let description = Description::unpack(packed)
        .map_err(|error| refuse(format!("cannot read the description of the module: {error}")))?;
    let Description { name, version, .. } = &description;
    let letter = |byte: u8| {
        byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-' || byte == b'_'
    };
    if name.is_empty() || name.len() > NAME_BYTES_MAX || !name.bytes().all(letter) {
        return Err(refuse(format!("'{name}' is not a valid name of a module")));
    }
    if version.is_empty() || version.len() > VERSION_BYTES_MAX {
        return Err(refuse(format!("'{version}' is not a valid version of a module")));
    }
    Ok(description)
}
