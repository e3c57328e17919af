//! Finds data that earlier releases have put under a name that they misread.
//!
//! They took remarks and single quotes as a part of `meta_dir`, and overlooked the key in upper
//! case and in files whose lines end with CR. The folder that the line means is then empty, and a
//! start in it would found a second cluster.

use std::path::{Path, PathBuf};

use super::encoding::is_visible;
use super::{ConfigError, Setting, Settings, expand, text};

const KEY: &str = "meta_dir";

/// Returns whether a folder is the data directory of a frontend that belongs to a cluster.
pub fn has_data(meta_dir: &Path) -> bool {
    meta_dir.join("identity").exists()
}

/// Returns the data directory that releases up to 0.2 have used with the text of this `fe.conf`, if
/// it has data.
pub fn earlier_meta_dir(
    file: &str,
    environment: impl Fn(&str) -> Option<String>,
) -> Option<PathBuf> {
    let pairs = file.lines().filter_map(|line| line.split_once('='));
    let mut settings = Settings::new();
    for (_, value) in pairs.filter(|(name, _)| name.trim() == KEY) {
        let value = value.trim();
        let value =
            value.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(value);
        let setting = Setting { value: value.to_owned(), source_name: String::new() };
        settings.insert(KEY.to_owned(), setting);
    }
    expand(&mut settings, environment).ok()?;
    Some(PathBuf::from(text(&settings, KEY))).filter(|path| has_data(path))
}

/// Returns a folder with data that has the name of an empty `meta_dir` with a remark or with
/// invisible characters. It is left behind if the operator removes these from the file.
pub fn remarked_meta_dir(meta_dir: &Path) -> Option<PathBuf> {
    let meant = std::path::absolute(meta_dir).ok().filter(|path| !has_data(path))?;
    let name = meant.file_name()?.to_str()?;
    let has_remark = |path: &PathBuf| {
        let found = path.file_name().unwrap_or_default().to_string_lossy();
        found.replace(|character| !is_visible(character), "").strip_prefix(name).is_some_and(
            |rest| {
                rest.is_empty()
                    || rest.starts_with(char::is_whitespace) && rest.trim_start().starts_with('#')
            },
        )
    };
    let beside = std::fs::read_dir(meant.parent()?).ok()?.flatten().map(|entry| entry.path());
    beside.filter(has_remark).find(|path| has_data(path))
}

/// Checks that the data directory of a file's setting is the one that [`earlier_meta_dir`] found.
///
/// # Errors
/// If it is another one. The message says what to move.
pub fn check_meta_dir(setting: &Setting, earlier: &Path) -> Result<(), ConfigError> {
    let meant = Path::new(&setting.value);
    if meant.canonicalize().ok() == earlier.canonicalize().ok() {
        return Ok(());
    }
    let (from, to) = (for_shell(earlier), for_shell(meant));
    let advice = match has_data(meant) {
        true => "Both have data: give the name in this line to the one that holds your cluster, \
                 and move the other one away"
            .to_owned(),
        false => format!("Stop the frontend, and move its data: mv -T {from} {to}"),
    };
    let message = format!(
        "{KEY} means {to}, but an earlier release has misread this file and put data into {from}. \
         {advice}"
    );
    Err(ConfigError { source_name: setting.source_name.clone(), message, transient: false })
}

/// Returns the absolute path in quotes for a shell.
pub(super) fn for_shell(path: &Path) -> String {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    format!("'{}'", path.display().to_string().replace('\'', r"'\''"))
}
