//! Keeps compiled modules on disk, because compiling is slow and loading is fast.
//!
//! An artefact is only a cache of the compiler's output. Its file name holds the module's digest
//! and a hash of the engine's release and settings; its head holds a checksum of the rest. If it
//! cannot be used (another release, a torn or damaged file, a full disk), the module is compiled
//! again. The directory may be emptied at any time. Unused artefacts are removed.

mod attached;

use std::collections::BTreeSet;
use std::hash::{Hash, Hasher};
use std::path::{Path, PathBuf};
use std::{env, fs, io};

use wasmtime::Engine;
use wasmtime::component::Component;

use super::attempts::Attempt;
use super::call_error::Fault;
use super::module::LoadError;
use crate::faults;
use crate::types::ModuleDigest;

const MAGIC: [u8; 8] = *b"QRMODULE";
/// The extension of a file that is still being written.
const PARTIAL: &str = "partial";
const HEAD_BYTES: usize = MAGIC.len() + blake3::OUT_LEN;

/// Loads the compiled component from the program's own file, or from its file in `directory`. If
/// neither is usable, compiles the component and writes the file. Without a directory, it writes
/// nothing.
///
/// # Errors
/// Fails if the component is not valid, or if its compilation has ended the process several times.
pub(super) fn component(
    engine: &Engine,
    digest: ModuleDigest,
    bytes: &[u8],
    directory: Option<&Path>,
) -> Result<Component, LoadError> {
    let Some(directory) = directory else {
        let name = path(engine, digest, Path::new(""));
        let carried = of_program(&name).or_else(|_| faults::read_compiled(&name));
        return match carried.map_err(Into::into).and_then(|file| unpack(engine, &file)) {
            Ok(component) => Ok(component),
            Err(_) => load(engine, &compile(engine, bytes)?).map_err(invalid),
        };
    };
    let path = path(engine, digest, directory);
    faults::fetch_compiled(&path);
    for read in [of_program, |path: &Path| fs::read(path)] {
        match read(&path).map_err(Into::into).and_then(|file| unpack(engine, &file)) {
            Ok(component) => return Ok(component),
            Err(error) if is_missing(&error) => {}
            Err(error) => tracing::warn!(
                "cannot use the compiled file of module {}, compiling the module again: {error:#}",
                digest.short()
            ),
        }
    }
    let _attempt = Attempt::begin(&path)?;
    let compiled = compile(engine, bytes)?;
    match write(&path, &compiled) {
        Ok(()) => faults::share_compiled(&path),
        Err(error) => {
            tracing::warn!("cannot keep compiled module {} in {path:?}: {error:#}", digest.short());
        }
    }
    load(engine, &compiled).map_err(invalid)
}

/// Returns the artefact in the program's own file that has the file name of `path`.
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

/// Compiles a component with an engine of its own. An engine's compiler keeps the memory that the
/// largest function of a module needed, 50 MB for the catalog.
fn compile(engine: &Engine, bytes: &[u8]) -> Result<Vec<u8>, LoadError> {
    let compiler = Engine::new(engine.config());
    let compiler =
        compiler.map_err(|error| Fault(format!("cannot start a compiler: {error:#}")))?;
    compiler.precompile_component(bytes).map_err(invalid)
}

/// Loads machine code that [`compile`] returned.
fn load(engine: &Engine, compiled: &[u8]) -> wasmtime::Result<Component> {
    // SAFETY: `component` passes the compiler's output, and `unpack` a file whose checksum shows
    // that `write` stored such output. The engine checks its release and settings. An attacker who
    // can replace the file can also replace the state beside it, or the program.
    #[allow(unsafe_code)]
    unsafe {
        Component::deserialize(engine, compiled)
    }
}

fn path(engine: &Engine, digest: ModuleDigest, directory: &Path) -> PathBuf {
    let mut hasher = Settings(blake3::Hasher::new());
    engine.precompile_compatibility_hash().hash(&mut hasher);
    directory.join(format!("{digest}-{:016x}.module", hasher.finish()))
}

fn unpack(engine: &Engine, file: &[u8]) -> wasmtime::Result<Component> {
    let (head, compiled) = file
        .split_at_checked(HEAD_BYTES)
        .ok_or_else(|| wasmtime::Error::msg("the file is cut short"))?;
    let sum = blake3::hash(compiled);
    if head[..MAGIC.len()] != MAGIC || head[MAGIC.len()..] != *sum.as_bytes() {
        wasmtime::bail!("the checksum of the file does not match");
    }
    load(engine, compiled)
}

/// Removes artefacts of modules that are not in `digests`, and of engines that are not in
/// `engines`. Returns the number of removed files.
pub(super) fn sweep<'a>(
    directory: &Path,
    engines: impl Iterator<Item = &'a Engine> + Clone,
    digests: &BTreeSet<ModuleDigest>,
) -> io::Result<usize> {
    let names = digests
        .iter()
        .flat_map(|digest| engines.clone().map(|engine| path(engine, *digest, directory)));
    let kept: BTreeSet<PathBuf> = names.collect();
    remove(directory, "module", |path| !kept.contains(path))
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
fn write(path: &Path, compiled: &[u8]) -> io::Result<()> {
    let mut file = MAGIC.to_vec();
    file.extend_from_slice(blake3::hash(compiled).as_bytes());
    file.extend_from_slice(compiled);
    let partial = path.with_extension(format!("{}.{PARTIAL}", std::process::id()));
    fs::write(&partial, file)?;
    fs::rename(&partial, path)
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
