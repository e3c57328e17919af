//! The modules that are compiled and ready to run.
//!
//! Compiling takes seconds. A frontend therefore compiles a module before it acknowledges it,
//! outside the thread that applies the log. An activation then finds the
//! module here. If it does not, applying stalls until a separate thread has compiled the module.
//! Meanwhile the frontend reports the stall, still votes, and does not lead.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

use super::awaited_replies::AwaitedReplies;
use super::call_counts::CallCounts;
use super::command_indexes::CommandIndexes;
use super::keys;
use super::rows;
use super::traps::Traps;
use super::work::Work;
use crate::types::{Level, Levels, ModuleDigest, ModuleManifest, ViewError};
use crate::wasm::{CompilePriority, Fault, Module, ModuleLog, Runtime};

/// Maximum number of compiled modules in memory. If there are more, the least recently used one is
/// dropped, and compiled again when it is needed. Modules that [`keep`](Modules::keep) names are
/// never dropped, and at most three of them count.
pub const READY_MAX: usize = 8;
/// The size of the files of such further modules in memory, in bytes. The machine code of a module
/// has about eight times as many. The module that was used last does not count.
const LOOSE_BYTES_MAX: usize = 4 << 20;
/// The size of a file from which on its compilation is a noticeable pause. Installing such a module
/// again renews its acknowledgements, so this belongs to level 8.
pub(super) const LARGE_FILE_BYTES: u64 = 1 << 20;
/// The maximum number of commit rules in memory. One command may need all that can be installed.
const RULES_READY_MAX: usize = 2 * super::INSTALLED_MAX;

/// The kept modules of one place: the active, the previous and the scheduled one.
const KEPT_COUNTED: usize = 3;

/// The reason why a module could not be loaded.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The cluster does not know the module.
    #[error("module {} is not installed", .0.short())]
    Unknown(ModuleDigest),
    /// The description in the module differs from the one in its manifest.
    #[error("the description in module {} differs from its manifest", .0.short())]
    Description(ModuleDigest),
    /// The wasm runtime refused the module.
    #[error(transparent)]
    Runtime(#[from] crate::wasm::LoadError),
    /// A separate thread is still compiling the module.
    #[error("module {} is being compiled on this frontend", .0.short())]
    NotReady(ModuleDigest),
    /// A separate thread could not compile the module.
    #[error("module {} cannot run on this frontend: {reason}", .digest.short())]
    Failed {
        /// The digest of the module.
        digest: ModuleDigest,
        /// The reason for the failure.
        reason: String,
    },
    /// The file of the module could not be read from the state.
    #[error(transparent)]
    State(#[from] ViewError),
}

/// The modules that are ready to run. Clones share them.
#[derive(Clone)]
pub struct Modules {
    pub(super) runtime: Runtime,
    ready: Arc<Mutex<Ready>>,
    pub traps: Traps,
    pub command_indexes: CommandIndexes,
    pub awaited_replies: AwaitedReplies,
    pub call_counts: CallCounts,
    /// The work that the calls of modules have caused.
    pub work: Work,
}

#[derive(Default)]
struct Ready {
    modules: BTreeMap<(Level, ModuleDigest), Loaded>,
    time: u64,
    /// The modules that are never dropped.
    kept: BTreeSet<ModuleDigest>,
    /// Modules that are being compiled for the thread that applies the log. A reason is present if
    /// the last attempt failed.
    compiling: BTreeMap<(Level, ModuleDigest), Option<String>>,
}

struct Loaded {
    module: Arc<Module>,
    file_bytes: usize,
    /// The value of the counter `time` at the last use.
    used: u64,
}

impl Modules {
    /// Returns an empty set.
    pub fn new(runtime: Runtime) -> Self {
        Self {
            runtime,
            ready: Arc::default(),
            traps: Traps::default(),
            command_indexes: CommandIndexes::default(),
            awaited_replies: AwaitedReplies::default(),
            call_counts: CallCounts::default(),
            work: Work::default(),
        }
    }

    /// Returns the latest traces and traps.
    pub fn log(&self) -> &ModuleLog {
        self.runtime.module_log()
    }

    /// Returns the levels that this program can run.
    pub fn levels(&self) -> Levels {
        self.runtime.levels()
    }

    /// Checks that this program knows a level.
    pub fn check_level(&self, level: Level) -> Result<(), Fault> {
        self.runtime.check_level(level)
    }

    /// Returns a module, ready to run. Blocks for seconds if it has to be compiled. `get` reads the
    /// state that holds its file.
    pub fn load(
        &self,
        manifest: &ModuleManifest,
        level: Level,
        priority: CompilePriority,
        get: impl Fn(&[u8]) -> Result<Option<Bytes>, ViewError>,
    ) -> Result<Arc<Module>, LoadError> {
        let ready = self.ready.lock().find((level, manifest.digest));
        let module = match ready {
            Some(module) => module,
            // Compile without the lock, because other threads need the ready modules.
            None => self.inspect(level, &file(manifest, get)?, priority)?,
        };
        usable(module, manifest, level)
    }

    /// Returns a module to the thread that applies the log. If the runtime compiles in separate
    /// threads, this function starts one and returns [`LoadError::NotReady`] until the module is
    /// ready. The caller must then try again.
    pub fn load_to_apply(
        &self,
        manifest: &ModuleManifest,
        level: Level,
        get: impl Fn(&[u8]) -> Result<Option<Bytes>, ViewError>,
    ) -> Result<Arc<Module>, LoadError> {
        if !self.runtime.compiles_aside() {
            return self.load(manifest, level, CompilePriority::Background, get);
        }
        let digest = manifest.digest;
        let wanted = (level, digest);
        {
            let mut ready = self.ready.lock();
            if let Some(module) = ready.find(wanted) {
                drop(ready);
                return usable(module, manifest, level);
            }
            match ready.compiling.get_mut(&wanted) {
                None => {
                    ready.compiling.insert(wanted, None);
                }
                Some(failed) => {
                    return Err(match failed.take() {
                        // The next call starts another attempt.
                        Some(reason) => {
                            ready.compiling.remove(&wanted);
                            LoadError::Failed { digest, reason }
                        }
                        None => LoadError::NotReady(digest),
                    });
                }
            }
        }
        let started = file(manifest, get).map_err(LoadError::State).and_then(|bytes| {
            let modules = self.clone();
            let compile = move || modules.compile_aside(wanted, &bytes);
            let thread = std::thread::Builder::new().name("compile".to_owned()).spawn(compile);
            thread.map_err(|error| LoadError::Failed {
                digest,
                reason: format!("cannot start a thread: {error}"),
            })
        });
        if let Err(error) = started {
            self.ready.lock().compiling.remove(&wanted);
            return Err(error);
        }
        Err(LoadError::NotReady(digest))
    }

    fn compile_aside(&self, wanted: (Level, ModuleDigest), bytes: &[u8]) {
        let failed = self.inspect(wanted.0, bytes, CompilePriority::Background).err();
        let mut ready = self.ready.lock();
        match failed {
            None => {
                ready.compiling.remove(&wanted);
            }
            Some(error) => {
                ready.compiling.insert(wanted, Some(error.to_string()));
            }
        }
    }

    /// Sets the modules that are never dropped once they are ready: the active, the previous and
    /// the scheduled one.
    pub fn keep(&self, kept: BTreeSet<ModuleDigest>) {
        let mut ready = self.ready.lock();
        let before = std::mem::replace(&mut ready.kept, kept.clone());
        // No activation is waiting for the version before the previous one.
        ready.modules.retain(|(_, digest), loaded| {
            kept.contains(digest)
                || !before.contains(digest)
                || loaded.file_bytes <= LOOSE_BYTES_MAX
        });
        drop(ready);
        self.runtime.keep_compiled(kept);
    }

    /// Drops the modules that were compiled for levels before this one.
    pub fn drop_before(&self, level: Level) {
        let since = Runtime::rules_since(level);
        self.ready.lock().modules.retain(|(own, _), _| *own >= since);
    }

    /// Returns whether a module is being compiled for the thread that applies the log.
    pub fn is_compiling(&self) -> bool {
        self.ready.lock().compiling.values().any(Option::is_none)
    }

    /// Returns whether a module is in memory.
    pub fn is_ready(&self, level: Level, digest: ModuleDigest) -> bool {
        self.ready.lock().modules.contains_key(&(Runtime::rules_since(level), digest))
    }

    /// Adds a module to those that are never dropped, until the next [`keep`](Self::keep).
    pub fn keep_also(&self, digest: ModuleDigest) {
        self.ready.lock().kept.insert(digest);
    }

    /// Loads a module file that need not be installed. A later installation does not compile it
    /// again.
    pub fn inspect(
        &self,
        level: Level,
        file: &[u8],
        priority: CompilePriority,
    ) -> Result<Arc<Module>, crate::wasm::LoadError> {
        // A panic of the compiler must not end this thread before it has reported the failure.
        let load = AssertUnwindSafe(|| self.runtime.load_in(level, file, priority));
        let loaded = catch_unwind(load).unwrap_or(Err(crate::wasm::LoadError::Defect));
        let module = loaded?;
        self.ready.lock().insert(level, Arc::clone(&module), file.len());
        module.check_level(level)?;
        Ok(module)
    }
}

/// Checks that a module is the one of its manifest, and that the level has its interfaces.
fn usable(
    module: Arc<Module>,
    manifest: &ModuleManifest,
    level: Level,
) -> Result<Arc<Module>, LoadError> {
    module.check_level(level)?;
    if *module.packed_description() == manifest.description {
        Ok(module)
    } else {
        Err(LoadError::Description(manifest.digest))
    }
}

impl Ready {
    fn find(&mut self, (level, digest): (Level, ModuleDigest)) -> Option<Arc<Module>> {
        self.time += 1;
        let loaded = self.modules.get_mut(&(Runtime::rules_since(level), digest))?;
        loaded.used = self.time;
        Some(Arc::clone(&loaded.module))
    }

    fn insert(&mut self, level: Level, module: Arc<Module>, file_bytes: usize) {
        self.time += 1;
        let newest = module.digest();
        let is_rule = module.description().is_rule();
        let uncounted = self.kept.len().saturating_sub(KEPT_COUNTED);
        let most = if is_rule { RULES_READY_MAX } else { READY_MAX + uncounted };
        let loaded = Loaded { module, file_bytes, used: self.time };
        self.modules.insert((Runtime::rules_since(level), newest), loaded);
        loop {
            let alike =
                self.modules.iter().filter(|(_, it)| it.module.description().is_rule() == is_rule);
            let loose =
                alike.clone().filter(|((_, it), _)| *it != newest && !self.kept.contains(it));
            let bytes: usize = loose.clone().map(|(_, loaded)| loaded.file_bytes).sum();
            let is_full = alike.count() > most || !is_rule && bytes > LOOSE_BYTES_MAX;
            let oldest = loose.min_by_key(|(_, loaded)| loaded.used).map(|(which, _)| *which);
            let Some(oldest) = oldest.filter(|_| is_full) else { return };
            self.modules.remove(&oldest);
        }
    }
}

/// Returns the file of an uploaded module, and the keys of its chunks. `get` reads the state that
/// holds them.
pub fn read_chunks(
    manifest: &ModuleManifest,
    get: impl Fn(&[u8]) -> Result<Option<Bytes>, ViewError>,
) -> Result<(Vec<u8>, Vec<Bytes>), ViewError> {
    let (mut file, mut keys) = (Vec::new(), Vec::new());
    for index in 0.. {
        if file.len() as u64 >= manifest.size_bytes {
            break;
        }
        let key = keys::chunk(manifest.digest, index);
        let chunk = get(&key)?.ok_or_else(|| rows::damaged(&key, "chunk is missing"))?;
        file.extend_from_slice(&chunk);
        keys.push(key);
    }
    Ok((file, keys))
}

/// Returns the file of an installed module. Fails if the file does not have the digest in the
/// manifest.
pub fn file(
    manifest: &ModuleManifest,
    get: impl Fn(&[u8]) -> Result<Option<Bytes>, ViewError>,
) -> Result<Vec<u8>, ViewError> {
    let (file, _) = read_chunks(manifest, get)?;
    if ModuleDigest::of(&file) != manifest.digest {
        let why = format!("the chunks are not the file of module {}", manifest.digest);
        return Err(rows::damaged(&keys::chunk(manifest.digest, 0), why));
    }
    Ok(file)
}
