//! Finds a data directory whose volume is not mounted yet. It looks empty, so a start would take
//! the frontend for a new one.

use std::fs;
use std::path::{Path, PathBuf};

use crate::config::{Config, ConfigError, has_data};

/// Checks that a data directory without data does not wait for a volume. Blocks.
///
/// # Errors
/// A transient error if it does.
pub(super) fn check(config: &Config) -> Result<(), ConfigError> {
    if has_data(&config.meta_dir) {
        return Ok(());
    }
    let Ok(meta_dir) = std::path::absolute(&config.meta_dir) else { return Ok(()) };
    let tables = fs::read_to_string("/etc/fstab")
        .and_then(|wanted| Ok((wanted, fs::read_to_string("/proc/self/mounts")?)));
    let (wanted, mounted) = tables.unwrap_or_default();
    let Some(reason) = missing_volume(&meta_dir, &wanted, &mounted) else { return Ok(()) };
    Err(ConfigError {
        source_name: config.source_of("meta_dir").to_owned(),
        message: format!(
            "meta_dir {} is not there yet: {reason}; mount its volume, or correct meta_dir",
            meta_dir.display()
        ),
        transient: true,
    })
}

/// Returns the sign that a volume is missing. Both tables have the form of `/etc/fstab`.
fn missing_volume(meta_dir: &Path, wanted: &str, mounted: &str) -> Option<String> {
    if let Some(link) = meta_dir.ancestors().find(|path| path.is_symlink() && !path.exists()) {
        return Some(format!("the link {} leads nowhere", link.display()));
    }

    // Other mount points are not touched, because a file server behind one of them may hang.
    let true_dir = resolved(meta_dir);
    let is_above = |point: &PathBuf| meta_dir.starts_with(point) || true_dir.starts_with(point);
    let mut above = mount_points(wanted).filter(is_above).map(|point| resolved(&point));

    // A folder with content is in use as it is, as in a copy of a machine's files.
    let is_bare = |point: &Path| !fs::read_dir(point).is_ok_and(|mut all| all.next().is_some());
    let mounted: Vec<_> = mount_points(mounted).collect();
    let missing = above.find(|point| !mounted.contains(point) && is_bare(point))?;
    Some(format!("/etc/fstab names {}, but nothing is mounted there", missing.display()))
}

/// Returns the mount points of a table, without those that are mounted only on request.
fn mount_points(table: &str) -> impl Iterator<Item = PathBuf> {
    table.lines().filter_map(|line| {
        let mut fields = line.split_whitespace();
        let (device, point, options) = (fields.next()?, fields.next()?, fields.nth(1));
        let is_manual = options.is_some_and(|options| options.split(',').any(|it| it == "noauto"));
        if device.starts_with('#') || !point.starts_with('/') || is_manual {
            return None;
        }
        Some(PathBuf::from(point.replace(r"\040", " ")))
    })
}

/// Returns a path without links in the part of it that exists.
fn resolved(path: &Path) -> PathBuf {
    let through = |above: &Path| {
        let mut found = above.canonicalize().ok()?;
        found.extend(path.strip_prefix(above).ok()?);
        Some(found)
    };
    path.ancestors().find_map(through).unwrap_or_else(|| path.to_owned())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_volume_is_missing_only_if_the_machine_means_to_mount_it_above_the_data() {
        let folder = tempfile::tempdir().unwrap();
        let point = folder.path().canonicalize().unwrap().join("volume");
        fs::create_dir(&point).unwrap();
        let (meta_dir, line) = (point.join("meta"), format!("/dev/b {} xfs", point.display()));
        let wanted = format!("/dev/a none swap sw\n{line} nofail 0 2");
        let reason = missing_volume(&meta_dir, &wanted, "").unwrap();
        assert!(reason.contains("volume, but nothing is mounted"), "{reason}");

        assert_eq!(missing_volume(&meta_dir, &wanted, &format!("{line} rw 0 0")), None);
        assert_eq!(missing_volume(&meta_dir, &format!("{line} rw,noauto"), ""), None);
        assert_eq!(missing_volume(&meta_dir, &format!("#{line}"), ""), None);
        assert_eq!(missing_volume(&folder.path().join("volume2"), &wanted, ""), None);
        fs::create_dir(&meta_dir).unwrap();
        assert_eq!(missing_volume(&meta_dir, &wanted, ""), None);
    }
}
