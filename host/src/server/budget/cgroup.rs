//! Finds the limits of this process's cgroups, in versions 1 and 2.

use std::fs;
use std::path::{Path, PathBuf};

use super::number;

/// The folders of a process's cgroups and of their ancestors, whose limits apply too.
pub(super) struct Groups(Vec<PathBuf>);

impl Groups {
    pub fn of_process() -> Self {
        let listed = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        Self::parse(&listed, Path::new("/sys/fs/cgroup"))
    }

    /// Reads lines such as `4:memory:/a/b`. Version 2 names no controller. A container may see its
    /// own group at the root, under a path that only the machine has.
    fn parse(listed: &str, root: &Path) -> Self {
        let groups = listed.lines().filter_map(|line| line.split_once(':')?.1.split_once(":/"));
        let folders = groups.flat_map(|(controller, path)| {
            Path::new(path).ancestors().map(move |group| root.join(controller).join(group))
        });
        Self(folders.collect())
    }

    /// Returns the lowest number in the files of this name. `max` is no number.
    pub fn limit(&self, file: &str) -> Option<u64> {
        self.0.iter().filter_map(|folder| number(folder.join(file))).min()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn the_lowest_limit_of_a_group_and_its_ancestors_counts() {
        let root = tempfile::tempdir().unwrap();
        for (group, limit) in
            [("", "90"), ("a", "70"), ("a/b:c", "max"), ("pids", "50"), ("z", "1")]
        {
            fs::create_dir_all(root.path().join(group)).unwrap();
            fs::write(root.path().join(group).join("pids.max"), format!("{limit}\n")).unwrap();
        }
        for (listed, limit) in [
            ("0::/a/b:c\n", Some(70)),
            ("0::/\n", Some(90)),
            ("8:pids:/docker/unseen\n4:memory:/z\n", Some(50)),
            ("", None),
        ] {
            assert_eq!(Groups::parse(listed, root.path()).limit("pids.max"), limit, "{listed}");
        }
    }
}
