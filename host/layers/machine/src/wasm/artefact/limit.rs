//! Keeps the compiled modules of a data directory within a limit in bytes, and out of the room that
//! the log needs.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::SystemTime;
use std::{fs, io};

use arc_swap::ArcSwapOption;

use super::FUNCTIONS;
use crate::types::ModuleDigest;

/// The room for the files that no activation is waiting for: hundreds of small modules, or one
/// build of the catalog.
const SPARE_BYTES: u64 = 64 << 20;
/// The size of one module's files up to which they go last. They are many, and take little room.
const SMALL_BYTES: u64 = SPARE_BYTES / 8;

/// The limits that all users of one directory share.
#[derive(Default)]
pub struct CacheLimits {
    /// The modules whose machine code must stay. Nothing is removed until they are known.
    pub needed: ArcSwapOption<BTreeSet<ModuleDigest>>,
    /// The free space of the disk that the files must leave.
    pub free_bytes_min: AtomicU64,
}

/// A directory of compiled modules.
pub struct Cache<'a> {
    pub directory: &'a Path,
    pub limits: &'a CacheLimits,
    /// The settings of the engines of rules. A command may need any rule, so their files stay.
    pub rule_settings: Vec<String>,
}

/// The files of one kind that a module has for all engines.
struct Group {
    paths: Vec<PathBuf>,
    bytes: u64,
    written: SystemTime,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct GroupName {
    digest: String,
    is_functions: bool,
}

/// The files that may go.
#[derive(Default)]
struct Removable {
    /// The functions of the module that was compiled last. Only a lack of room removes them.
    latest_functions: Option<Group>,
    /// The others, the most useful first.
    spare: Vec<Group>,
}

impl Group {
    /// Returns the number of removed files. Another thread may have removed some meanwhile.
    fn remove(&self) -> usize {
        self.paths.iter().filter(|path| fs::remove_file(path).is_ok()).count()
    }
}

impl Cache<'_> {
    /// Removes the files beyond [`SPARE_BYTES`], and returns their number.
    pub fn trim(&self) -> io::Result<usize> {
        let mut left_bytes = SPARE_BYTES;
        let mut removed = 0;
        for group in self.removable()?.spare {
            match left_bytes.checked_sub(group.bytes) {
                Some(left) => left_bytes = left,
                None => removed += group.remove(),
            }
        }
        Ok(removed)
    }

    /// Removes files until the disk has room for more bytes. Returns false if it still has none.
    pub fn make_room(&self, bytes: u64) -> bool {
        let wanted = self.limits.free_bytes_min.load(Ordering::Relaxed).saturating_add(bytes);
        let free =
            rustix::fs::statvfs(self.directory).map(|it| it.f_bavail.saturating_mul(it.f_frsize));
        let mut lacking = free.map_or(0, |free| wanted.saturating_sub(free));
        if lacking > 0 {
            let Removable { latest_functions, spare } = self.removable().unwrap_or_default();
            for group in spare.into_iter().rev().chain(latest_functions) {
                if lacking > 0 && group.remove() > 0 {
                    lacking = lacking.saturating_sub(group.bytes);
                }
            }
        }
        lacking == 0
    }

    /// Returns the size of the files that [`make_room`](Self::make_room) can remove.
    pub fn removable_bytes(&self) -> u64 {
        let Removable { latest_functions, spare } = self.removable().unwrap_or_default();
        spare.iter().chain(&latest_functions).map(|group| group.bytes).sum()
    }

    /// The machine code of the needed modules stays, and that of the module that was compiled last.
    fn removable(&self) -> io::Result<Removable> {
        let mut found = Removable::default();
        let Some(needed) = self.limits.needed.load_full() else { return Ok(found) };
        let needed: BTreeSet<_> = needed.iter().map(ModuleDigest::to_string).collect();
        let groups = groups(self.directory, &self.rule_settings)?;
        let latest = groups.iter().max_by_key(|(_, group)| group.written);
        let latest = latest.map(|(name, _)| name.digest.clone());
        for (GroupName { digest, is_functions }, group) in groups {
            let is_latest = Some(&digest) == latest.as_ref();
            if is_latest && is_functions {
                found.latest_functions = Some(group);
            } else if !is_latest && (is_functions || !needed.contains(&digest)) {
                found.spare.push(group);
            }
        }
        found.spare.sort_by_key(|group| (group.bytes > SMALL_BYTES, Reverse(group.written)));
        Ok(found)
    }
}

fn groups(directory: &Path, rule_settings: &[String]) -> io::Result<BTreeMap<GroupName, Group>> {
    let name_of = |path: &Path| {
        let (digest, own) = path.file_stem()?.to_str()?.split_once('-')?;
        let is_functions = path.extension()? == FUNCTIONS;
        let is_artefact = is_functions || path.extension()? == "module";
        let is_wanted = is_artefact && rule_settings.iter().all(|known| !own.ends_with(known));
        is_wanted.then(|| GroupName { digest: digest.to_owned(), is_functions })
    };
    let mut groups = BTreeMap::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        let (Some(name), Ok(facts)) = (name_of(&path), path.metadata()) else { continue };
        let written = facts.modified()?;
        let group = groups.entry(name).or_insert(Group { paths: Vec::new(), bytes: 0, written });
        group.paths.push(path);
        group.bytes += facts.len();
        group.written = group.written.max(written);
    }
    Ok(groups)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::sync::Arc;
    use std::time::Duration;

    use super::*;
    use crate::types::Level;
    use crate::wasm::engine::{Codegen, Purpose, Target};

    #[test]
    fn fifty_swaps_leave_as_many_files_as_three_and_a_full_disk_only_the_needed_ones() {
        let folder = tempfile::tempdir().unwrap();
        let target = Target::new(Purpose::Apply, Codegen::Native, Level::NEWEST).unwrap();
        let digest = |build: u8| ModuleDigest([build; 32]);
        let file = |build, extension| {
            super::super::path(&target, digest(build), folder.path()).with_extension(extension)
        };
        let write = |build: u8, extension, bytes| {
            let file = fs::File::create(file(build, extension)).unwrap();
            file.set_len(bytes).unwrap();
            file.set_modified(SystemTime::UNIX_EPOCH + Duration::from_secs(build.into())).unwrap();
        };
        let limits = &CacheLimits::default();
        let cache = Cache { directory: folder.path(), limits, rule_settings: Vec::new() };
        write(0, "module", 1 << 20);
        let mut counts = Vec::new();
        for build in 1..=50 {
            write(build, "module", 50 << 20);
            write(build, FUNCTIONS, 48 << 20);
            limits.needed.store(Some(Arc::new([digest(build - 1), digest(build)].into())));
            cache.trim().unwrap();
            counts.push(fs::read_dir(folder.path()).unwrap().count());
        }
        assert_eq!(counts[2..], [5; 48]);
        let kept = [(0, "module"), (49, "module"), (50, "module"), (50, FUNCTIONS)];
        let exist = || kept.map(|(build, extension)| file(build, extension).exists());
        assert!(cache.make_room(1));
        assert_eq!(exist(), [true; 4]);
        assert!(!cache.make_room(u64::MAX));
        assert_eq!(exist(), [false, true, true, false]);
    }
}
