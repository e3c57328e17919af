//! Recognises a file that was built for another host, by its imports.

use anyhow::{Result, bail};
use wasmparser::{Parser, Payload};

/// The commands that make a module of a crate.
const BUILD: &str = "run `quorate module publish` in the crate's directory, or build with `cargo \
                     build --release --target wasm32-unknown-unknown` and pack that file";

/// Refuses a core module or a component that needs WASI or JavaScript.
pub(crate) fn check(file: &[u8]) -> Result<()> {
    for name in imported(file) {
        if name == "wasi_snapshot_preview1" {
            bail!("it is built for wasm32-wasip1, and modules cannot import WASI; {BUILD}");
        }
        if name.starts_with("wasi:") {
            bail!("it is built for wasm32-wasip2, and modules cannot import WASI; {BUILD}");
        }
        if name.starts_with("__wbindgen") {
            bail!(
                "it calls JavaScript through wasm-bindgen, which modules cannot do. `cargo tree -i \
                 wasm-bindgen --target wasm32-unknown-unknown` shows the crate that does so; turn \
                 off its feature, often `js` or `wasmbind`. For random values and the time, use \
                 `Context::uuid`, `Context::seed` and `Context::time_us`"
            );
        }
    }
    Ok(())
}

/// Returns the modules or interfaces that the file itself imports, as far as it can be read.
fn imported(file: &[u8]) -> Vec<&str> {
    let (mut names, mut depth) = (Vec::new(), 0usize);
    for payload in Parser::new(0).parse_all(file).map_while(Result::ok) {
        match payload {
            Payload::ModuleSection { .. } | Payload::ComponentSection { .. } => depth += 1,
            Payload::End(_) => depth = depth.saturating_sub(1),
            Payload::ImportSection(imports) if depth == 0 => {
                names.extend(imports.into_imports().map_while(Result::ok).map(|it| it.module));
            }
            Payload::ComponentImportSection(imports) if depth == 0 => {
                names.extend(imports.into_iter().map_while(Result::ok).map(|it| it.name.name));
            }
            _ => {}
        }
    }
    names
}
