//! Keeps the compiled modules of a data directory within a limit in bytes.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use std::{fs, io};

use super::{FUNCTIONS, settings};
use crate::types::ModuleDigest;
use crate::wasm::engine::Target;

/// The room for the files that no activation is waiting for: hundreds of small modules, or one
/// build of the catalog.
pub const SPARE_BYTES: u64 = 64 << 20;
/// The size of one module's files up to which they go last. They are many, and take little room.
const SMALL_BYTES: u64 = SPARE_BYTES / 8;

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

/// Removes files of these targets. The machine code of the `needed` modules stays, and so does all
/// of the module that was compiled last. Returns the number of removed files.
pub fn trim(
    directory: &Path,
    targets: &[&Target],
    needed: &BTreeSet<ModuleDigest>,
    mut spare_bytes: u64,
) -> io::Result<usize> {
    let mut groups = Vec::from_iter(groups(directory, targets)?);
    let latest = groups.iter().max_by_key(|(_, group)| group.written);
    let latest = latest.map(|(name, _)| name.digest.clone());
    let needed: BTreeSet<_> = needed.iter().map(ModuleDigest::to_string).collect();
    groups.retain(|(name, _)| {
        Some(&name.digest) != latest.as_ref()
            && (name.is_functions || !needed.contains(&name.digest))
    });
    groups.sort_by_key(|(_, group)| (group.bytes > SMALL_BYTES, Reverse(group.written)));
    let mut removed = 0;
    for (_, Group { paths, bytes, .. }) in groups {
        match spare_bytes.checked_sub(bytes) {
            Some(left) => spare_bytes = left,
            // Another thread may have removed a file meanwhile.
            None => removed += paths.iter().filter(|path| fs::remove_file(path).is_ok()).count(),
        }
    }
    Ok(removed)
}

fn groups(directory: &Path, targets: &[&Target]) -> io::Result<BTreeMap<GroupName, Group>> {
    let settings: Vec<_> = targets.iter().map(|target| settings(&target.engine)).collect();
    let name_of = |path: &Path| {
        let (digest, own) = path.file_stem()?.to_str()?.split_once('-')?;
        let is_functions = path.extension()? == FUNCTIONS;
        let is_artefact = is_functions || path.extension()? == "module";
        let is_wanted = is_artefact && settings.iter().any(|known| known == own);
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
    use std::time::Duration;

    use super::*;
    use crate::types::Level;
    use crate::wasm::engine::{Codegen, Purpose};

    #[test]
    fn fifty_swaps_leave_as_many_files_as_three() {
        let folder = tempfile::tempdir().unwrap();
        let target = Target::new(Purpose::Apply, Codegen::Native, Level::NEWEST).unwrap();
        let digest = |build: u8| ModuleDigest([build; 32]);
        let file = |build, extension| {
            super::super::path(&target.engine, digest(build), folder.path())
                .with_extension(extension)
        };
        let write = |build: u8, extension, bytes| {
            let file = fs::File::create(file(build, extension)).unwrap();
            file.set_len(bytes).unwrap();
            file.set_modified(SystemTime::UNIX_EPOCH + Duration::from_secs(build.into())).unwrap();
        };
        write(0, "module", 1 << 20);
        let mut counts = Vec::new();
        for build in 1..=50 {
            write(build, "module", 50 << 20);
            write(build, FUNCTIONS, 48 << 20);
            let needed = [digest(build - 1), digest(build)].into();
            trim(folder.path(), &[&target], &needed, SPARE_BYTES).unwrap();
            counts.push(fs::read_dir(folder.path()).unwrap().count());
        }
        assert_eq!(counts[2..], [5; 48]);
        let kept = [(0, "module"), (49, "module"), (50, "module"), (50, FUNCTIONS)];
        assert_eq!(kept.map(|(build, extension)| file(build, extension).exists()), [true; 4]);
    }
}
