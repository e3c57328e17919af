//! Keeps compiled modules on disk, because compiling is slow and loading is fast.
//!
//! An artefact is only a cache of the compiler's output. Its file name holds the module's digest
//! and a hash of the engine's release and settings; its head holds a checksum of the rest. If it
//! cannot be used (another release, a torn or damaged file, a full disk), the module is compiled
//! again. The directory may be emptied at any time. Unused artefacts are removed, and a
//! [`limit`] bounds the others.
//!
//! A large module has a second file with its single [`functions`], for its next version. A few
//! modules have a further artefact for level 9: see [`build`].

mod attached;
mod build;
mod functions;
pub(super) mod limit;

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{env, fs, io};

use bytes::Bytes;
use wasmtime::Engine;

use self::build::{Build, compile};
pub(super) use self::build::{Findings, MachineCode};
use self::functions::CompiledFunctions;
use self::limit::Cache;
use super::Runtime;
use super::attempts::Attempt;
use super::engine::Target;
use super::instrument::ValidFile;
use super::module::LoadError;
use crate::compile_cache::{self, CompileLock};
use crate::types::ModuleDigest;

const MAGIC: [u8; 8] = *b"QRMODULE";
/// The version of what the host adds to a compilation: the counters, the charges and the findings.
/// It is part of each file's name, so raise it with each change of these.
const ADDITIONS_VERSION: u8 = 2;
/// The part of a file's name that marks a strict build.
const STRICT: &str = "strict";
/// The extension of a file that is still being written.
const PARTIAL: &str = "partial";
const HEAD_BYTES: usize = MAGIC.len() + blake3::OUT_LEN;
/// The extension of a file with single functions.
const FUNCTIONS: &str = "functions";
/// The size from which on the functions of a module are kept. A smaller module compiles in about a
/// second.
const LARGE_MODULE_BYTES: usize = 256 << 10;
/// The maximum number of a directory's files whose functions one compilation holds in memory.
const FUNCTION_FILES_MAX: usize = 3;

/// Returns the machine code that a target runs.
///
/// # Errors
/// Fails if the component is not valid, or if its compilation has ended the process several times.
pub(super) fn component(
    target: &Target,
    digest: ModuleDigest,
    bytes: &[u8],
    cache: Option<&Cache<'_>>,
) -> Result<MachineCode, LoadError> {
    let stored = |name: Naming| stored(target, name, digest, cache);
    let compiled = |build| compiled(target, build, digest, bytes, cache);
    if !target.stack.is_strict {
        return stored(path).map_or_else(|| compiled(Build::Plain), Ok);
    }
    if let Some(strict) = stored(strict_path) {
        return Ok(strict);
    }

    let plain = match stored(path) {
        Some(plain) => plain,
        None => {
            // A large file is not compiled twice for what the file itself shows.
            let findings = Findings::of_file(&ValidFile::new(bytes).map_err(invalid)?);
            if findings.need_strict_build() {
                return compiled(Build::Strict(findings));
            }
            compiled(Build::Plain)?
        }
    };
    if plain.findings.need_strict_build() {
        compiled(Build::Strict(plain.findings))
    } else {
        Ok(plain)
    }
}

/// Returns the path of a build's artefact in a directory.
type Naming = fn(&Target, ModuleDigest, &Path) -> PathBuf;

/// Loads a build from the program's own file or from the cache, if one of them is usable.
fn stored(
    target: &Target,
    name: Naming,
    digest: ModuleDigest,
    cache: Option<&Cache<'_>>,
) -> Option<MachineCode> {
    let Some(cache) = cache else {
        let name = name(target, digest, Path::new(""));
        let shared = || compile_cache::shared_path(&name).ok_or(io::ErrorKind::NotFound);
        let carried = of_program(&name).or_else(|_| fs::read(shared()?));
        return unpack(&target.engine, &carried.ok()?).ok();
    };
    let path = name(target, digest, cache.directory);
    compile_cache::fetch_compiled(&path);
    for read in [of_program, |path: &Path| fs::read(path)] {
        match read(&path).map_err(Into::into).and_then(|file| unpack(&target.engine, &file)) {
            Ok(code) => return Some(code),
            Err(error) if is_missing(&error) => {}
            Err(error) => crate::logging::warn!(
                "cannot use the compiled file of module {}, compiling the module again: {error:#}",
                digest.short()
            ),
        }
    }
    None
}

/// Compiles a build, and writes its file if there is a cache.
fn compiled(
    target: &Target,
    build: Build,
    digest: ModuleDigest,
    bytes: &[u8],
    cache: Option<&Cache<'_>>,
) -> Result<MachineCode, LoadError> {
    let Some(cache @ &Cache { directory, .. }) = cache else {
        return compile(target, bytes, build, None).map(|(code, _)| code);
    };
    let name: Naming = if build == Build::Plain { path } else { strict_path };
    let path = name(target, digest, directory);
    let _attempt = Attempt::begin(&path)?;
    let functions = earlier_functions(target, bytes, directory);
    let (code, compiled) = compile(target, bytes, build, functions.as_ref())?;
    let written = write(cache, &path, &compiled).map(|()| {
        let Some(functions) = functions else { return };
        let (new, all) = (functions.count_new(), functions.count());
        crate::logging::info!("compiled {new} of the {all} functions of module {}", digest.short());
        let path = path.with_extension(FUNCTIONS);
        // Without this file, the next version only takes longer to compile.
        if write(cache, &path, &functions.pack()).is_ok() {
            compile_cache::share_compiled(&path);
        }
    });
    match written {
        Ok(()) => compile_cache::share_compiled(&path),
        Err(error) => {
            crate::logging::warn!(
                "cannot keep compiled module {} in {path:?}: {error:#}",
                digest.short()
            );
        }
    }
    Ok(code)
}

/// Waits while the module is being compiled elsewhere, if it lacks an artefact for these targets.
pub(super) fn lock(
    targets: &[&Target],
    digest: ModuleDigest,
    directory: &Path,
) -> Option<CompileLock> {
    let mut paths = targets.iter().rev().map(|target| path(target, digest, directory));
    paths.find_map(|path| CompileLock::take(&digest.to_string(), &path))
}

/// Returns the functions of the program's own module and of the latest modules in `directory` and
/// in the shared folder, or `None` if the component is too small to gain from them.
fn earlier_functions(
    target: &Target,
    bytes: &[u8],
    directory: &Path,
) -> Option<Arc<CompiledFunctions>> {
    if bytes.len() < LARGE_MODULE_BYTES {
        return None;
    }
    let ending = format!("-{}.{FUNCTIONS}", settings(target));
    let folders = [Some(directory.to_owned()), compile_cache::shared_folder()];
    let entries = folders.into_iter().flatten().flat_map(fs::read_dir).flatten().flatten();
    let by_name: BTreeMap<_, _> = entries
        .filter(|entry| entry.file_name().as_encoded_bytes().ends_with(ending.as_bytes()))
        .map(|entry| (entry.file_name(), entry.path()))
        .collect();
    let rank = |path: PathBuf| {
        let facts = path.metadata().ok()?;
        // Machine code is larger than WebAssembly, so a smaller file is that of another module.
        let is_large = facts.len() >= bytes.len() as u64;
        let is_installed = directory.join(path.file_name()?).with_extension("module").exists();
        Some((is_large, is_installed, facts.modified().ok()?, path))
    };
    let ranked: BTreeSet<_> = by_name.into_values().filter_map(rank).collect();
    let latest = ranked.iter().rev().take(FUNCTION_FILES_MAX).map(|(.., path)| fs::read(path));
    let mut functions = CompiledFunctions::default();
    for file in latest.chain([of_program(Path::new(&ending))]).flatten().map(Bytes::from) {
        if let Ok(packed) = checked(&file) {
            functions.offer(file.slice_ref(packed));
        }
    }
    Some(Arc::new(functions))
}

/// Returns the artefact in the program's own file whose name ends with the file name of `path`.
fn of_program(path: &Path) -> io::Result<Vec<u8>> {
    let program = env::current_exe().and_then(fs::File::open).or(Err(io::ErrorKind::NotFound))?;
    attached::find(&program, path.file_name().unwrap_or_default())
}

/// Appends the artefacts of a directory to the file of a program, whose frontends then load them.
///
/// # Errors
/// Fails if a file cannot be read or written.
pub fn attach_artefacts(directory: &Path, program: &Path) -> io::Result<()> {
    let mut program = fs::File::options().append(true).open(program)?;
    let paths = fs::read_dir(directory)?.map(|entry| Ok(entry?.path()));
    for path in paths.collect::<io::Result<BTreeSet<_>>>()? {
        attached::append(&mut program, path.file_name().unwrap_or_default(), &fs::read(&path)?)?;
    }
    Ok(())
}

fn invalid(error: wasmtime::Error) -> LoadError {
    LoadError::Invalid(format!("{error:#}"))
}

fn path(target: &Target, digest: ModuleDigest, directory: &Path) -> PathBuf {
    directory.join(format!("{digest}-{}.module", settings(target)))
}

fn strict_path(target: &Target, digest: ModuleDigest, directory: &Path) -> PathBuf {
    directory.join(format!("{digest}-{STRICT}-{}.module", settings(target)))
}

/// Returns a hash of an engine's release and settings, and of the counters in its code.
pub(super) fn settings(target: &Target) -> String {
    let mut hasher = Settings(blake3::Hasher::new());
    target.engine.precompile_compatibility_hash().hash(&mut hasher);
    target.prices.map(|prices| prices.engines_of).hash(&mut hasher);
    ADDITIONS_VERSION.hash(&mut hasher);
    format!("{:016x}", hasher.finish())
}

fn unpack(engine: &Engine, file: &[u8]) -> wasmtime::Result<MachineCode> {
    MachineCode::unpack(engine, checked(file)?)
}

/// Returns what [`write`] has stored in a file.
fn checked(file: &[u8]) -> wasmtime::Result<&[u8]> {
    let (head, compiled) = file
        .split_at_checked(HEAD_BYTES)
        .ok_or_else(|| wasmtime::Error::msg("the file is cut short"))?;
    let sum = blake3::hash(compiled);
    if head[..MAGIC.len()] != MAGIC || head[MAGIC.len()..] != *sum.as_bytes() {
        wasmtime::bail!("the checksum of the file does not match");
    }
    Ok(compiled)
}

/// Removes artefacts of modules that are not in `digests`, and of engines that are not in
/// `targets`. Returns the number of removed files.
pub(super) fn sweep<'a>(
    directory: &Path,
    targets: impl Iterator<Item = &'a Target> + Clone,
    digests: &BTreeSet<ModuleDigest>,
) -> io::Result<usize> {
    let names = digests.iter().flat_map(|digest| {
        let both = |target| [path, strict_path].map(|name| name(target, *digest, directory));
        targets.clone().flat_map(both)
    });
    let kept: BTreeSet<PathBuf> = names.collect();
    let is_useless = |path: &Path| !kept.contains(&path.with_extension("module"));
    Ok(remove(directory, FUNCTIONS, is_useless)? + remove(directory, "module", is_useless)?)
}

impl Runtime {
    /// Reads the compiled files of a module, and removes the damaged ones. Returns their number.
    ///
    /// # Errors
    /// Fails if the directory cannot be listed, or a file cannot be removed.
    pub fn remove_damaged_artefacts(&self, digest: ModuleDigest) -> io::Result<usize> {
        let Some(directory) = &self.artefacts else { return Ok(0) };
        let prefix = digest.to_string();
        let is_damaged = |path: &Path| {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            name.starts_with(&prefix) && fs::read(path).is_ok_and(|file| checked(&file).is_err())
        };
        Ok(remove(directory, FUNCTIONS, is_damaged)? + remove(directory, "module", is_damaged)?)
    }
}

/// Removes files that an earlier process had not finished writing. Must not run during a
/// compilation.
pub(super) fn forget_partial(directory: &Path) -> io::Result<usize> {
    remove(directory, PARTIAL, |_| true)
}

fn remove(
    directory: &Path,
    extension: &str,
    is_useless: impl Fn(&Path) -> bool,
) -> io::Result<usize> {
    let mut removed = 0;
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.extension().is_some_and(|found| found == extension) && is_useless(&path) {
            fs::remove_file(path)?;
            removed += 1;
        }
    }
    Ok(removed)
}

/// Writes the artefact atomically: after a crash, at most a partial file is left, which is never
/// read.
fn write(cache: &Cache<'_>, path: &Path, compiled: &[u8]) -> io::Result<()> {
    if !cache.make_room(compiled.len() as u64) {
        return Err(io::ErrorKind::StorageFull.into());
    }
    let mut file = MAGIC.to_vec();
    file.extend_from_slice(blake3::hash(compiled).as_bytes());
    file.extend_from_slice(compiled);
    let partial = path.with_added_extension(format!("{}.{PARTIAL}", std::process::id()));
    let written = fs::write(&partial, file).and_then(|()| fs::rename(&partial, path));
    // A full disk needs the space for the log.
    written.inspect_err(|_| drop(fs::remove_file(&partial)))
}

fn is_missing(error: &wasmtime::Error) -> bool {
    let error = error.downcast_ref::<io::Error>();
    error.is_some_and(|error| error.kind() == io::ErrorKind::NotFound)
}

/// A hasher whose result does not change with the release of the standard library.
struct Settings(blake3::Hasher);

impl Hasher for Settings {
    fn write(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    fn finish(&self) -> u64 {
        let hash = self.0.finalize();
        let first = hash.as_bytes().first_chunk().expect("a hash has 32 bytes");
        u64::from_le_bytes(*first)
    }
}

#[cfg(test)]
mod tests;
