//! Builds the catalog, and gives a copy of it the marked byte of an edition: see
//! `modules/catalog/shared/src/edition.rs`.

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};

use crate::{CATALOG, Module, compile, write_if_changed};

/// The environment variable that lets tests run the catalog of [`build_dev_catalog`], under the
/// version of the shipped one. `make t` sets it.
pub const QUICK_CATALOG: &str = "QUORATE_QUICK_CATALOG";

/// The text before the marked byte.
const MARK: &[u8] = b"catalog-edition:";
const SHIPPED: u8 = b's';
const SECOND: u8 = b'2';

const SHIPPED_PROFILE: &str = "guest-small";

/// The build that is incremental, and has no link-time optimisation.
const DEV: Module = Module { features: &["dev"], ..CATALOG };
const DEV_PROFILE: &str = "guest-dev";

/// Builds the catalog incrementally and without link-time optimisation. Its version ends with
/// `+dev`.
///
/// # Errors
/// As [`build_module`](crate::build_module).
pub fn build_dev_catalog(out_dir: &Path) -> Result<PathBuf> {
    let path = out_dir.join(CATALOG.file_name());
    write_if_changed(&path, &compile(&DEV, DEV_PROFILE, &path)?)?;
    Ok(path)
}

/// Returns the component of a version of the catalog that will be written to `path`.
pub(crate) fn component(module: &Module, path: &Path) -> Result<Vec<u8>> {
    let is_quick = std::env::var_os(QUICK_CATALOG).is_some_and(|value| !value.is_empty());
    // Cargo sets PROFILE for build scripts. A released program always has the shipped bytes.
    let is_release = std::env::var("PROFILE").is_ok_and(|profile| profile == "release");
    let built = match is_quick && !is_release {
        true => compile(&DEV, DEV_PROFILE, path)?,
        false => compile(&CATALOG, SHIPPED_PROFILE, path)?,
    };
    with_edition(built, if module.variant.is_some() { SECOND } else { SHIPPED })
}

fn with_edition(mut component: Vec<u8>, edition: u8) -> Result<Vec<u8>> {
    let marks = component.windows(MARK.len() + 1).enumerate();
    let places: Vec<_> = marks.filter(|(_, it)| it.starts_with(MARK)).map(|(at, _)| at).collect();
    ensure!(places.len() == 1, "the catalog has {} marks of its edition, not one", places.len());
    component[places[0] + MARK.len()] = edition;
    Ok(component)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_byte_after_the_one_mark_changes() {
        let marked = |text: &str| with_edition(text.into(), SECOND).ok();
        assert_eq!(marked("s catalog-edition:s s"), Some(b"s catalog-edition:2 s".into()));
        assert_eq!(marked("catalog-edition:"), None);
        assert_eq!(marked("catalog-edition:s catalog-edition:s"), None);
    }
}
