//! Generates the list of the console's files.

use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::{env, fs};

use anyhow::Result;

/// The folders of the files that browsers get, each after the beginning of its files' names.
const FOLDERS: [(&str, &str); 2] =
    [("", "../../console/web"), ("client/", "../../../typescript/src")];
/// The list of the files that a build without the feature `lake` leaves out.
const LAKE_FILES: &str = include_str!("../../console/lake-files.txt");

fn main() -> Result<()> {
    let out = PathBuf::from(env::var("OUT_DIR")?);
    println!("cargo:rerun-if-changed=build.rs");
    let mut items = String::new();
    for (beginning, folder) in FOLDERS {
        // A build for tests reads the folder while it runs.
        if cfg!(not(feature = "fault-injection")) {
            println!("cargo:rerun-if-changed={folder}");
        }
        items += &console_files(beginning, Path::new(folder))?;
    }
    fs::write(out.join("console.rs"), format!("&[\n{items}]"))?;
    fs::write(out.join("console_folders.rs"), format!("&{FOLDERS:?}"))?;
    fs::write(out.join("console_left_out.rs"), format!("&{:?}", left_out()))?;
    Ok(())
}

/// Returns the beginnings of the names of the files that this build does not serve.
fn left_out() -> Vec<&'static str> {
    if cfg!(feature = "lake") {
        return Vec::new();
    }
    LAKE_FILES.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).collect()
}

/// Returns the items of `FILES` in `src/http/console/files.rs`, for the files in `folder`, whose
/// names have `beginning`.
fn console_files(beginning: &str, folder: &Path) -> Result<String> {
    let entries = fs::read_dir(folder)?;
    let mut paths = entries.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>>>()?;
    paths.sort();
    let mut items = String::new();
    for path in paths {
        let name = format!("{beginning}{}", path.file_name().unwrap_or_default().to_string_lossy());
        if path.is_dir() {
            items += &console_files(&format!("{name}/"), &path)?;
        } else if !name.ends_with(".d.ts") && !left_out().iter().any(|it| name.starts_with(it)) {
            let path = format!("concat!(env!(\"CARGO_MANIFEST_DIR\"), \"/{}\")", path.display());
            writeln!(items, "({name:?}, include_bytes!({path})),")?;
        }
    }
    Ok(items)
}
