//! Builds the runtime of modules in TypeScript, which has QuickJS in it.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use anyhow::Result;

use crate::{CoreBuild, Module, clang, compile_core, write_if_changed};

/// The variant only names the target folder: other flags would compile the shared crates again.
const RUNTIME: Module = Module { name: "quorate-script", variant: Some("script"), features: &[] };

/// The stack of the runtime. QuickJS keeps the frames of a script's functions there.
/// `guest-sdk/script/src/engine.rs` and `guest-sdk/typescript/build/snapshot.ts` rely on this size.
const STACK_BYTES: u32 = 256 << 10;

/// QuickJS ends a recursion by the address of its frame in that stack. Some of its functions, such
/// as the parser of JSON, need only 16 bytes there and ten times as much of the native stack. That
/// would end first in a query and in `npm test`, but not in a command. So each check takes room.
const C_FLAGS: &str = "-D__builtin_frame_address(level)=__builtin_alloca(64)";

/// Builds the runtime as a core module in `out_dir`, and returns its path.
///
/// # Errors
/// Fails if clang or a Rust compiler for modules is not installed, or if the crate does not
/// compile.
pub fn build_script_runtime(out_dir: &Path) -> Result<PathBuf> {
    let path = out_dir.join("runtime.wasm");
    let compiler = clang::find("clang")?;
    // The builder's settings for C are meant for its own processor.
    let variables =
        [("CC_wasm32_unknown_unknown", compiler.as_os_str()), ("CFLAGS", OsStr::new(C_FLAGS))];
    let build =
        CoreBuild { profile: "guest-script", stack_bytes: STACK_BYTES, variables: &variables };
    write_if_changed(&path, &compile_core(&RUNTIME, &build, &path)?)?;
    Ok(path)
}
