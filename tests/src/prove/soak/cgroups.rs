//! Limits of memory that the kernel enforces, with cgroups of version 1 or 2. All groups lie below
//! that of this process, so its own limits still hold.

use std::fmt::Display;
use std::fs;
use std::path::{Path, PathBuf};
use std::process;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

const ROOT: &str = "/sys/fs/cgroup";
/// First part of the names of groups. The id of the process that created the group follows.
const PREFIX: &str = "quorate-soak-";
const PROCESSES: &str = "cgroup.procs";
const CONTROLLERS: &str = "cgroup.subtree_control";
/// The time in which the last processes of a group end, and the pause between two looks.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(10);
const REMOVAL_PAUSE: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Version {
    One,
    Two,
}

/// The group in which this process began. Drop it after its children.
pub(super) struct Parent {
    path: PathBuf,
    version: Version,
    /// The child to which this process has moved: in version 2, a group with processes cannot
    /// limit its children.
    leaf: Option<Group>,
}

/// A child group. Removed when dropped.
pub(super) struct Group {
    path: PathBuf,
    version: Version,
}

impl Parent {
    /// Prepares the group for children. Call it while this process has no child processes.
    pub fn of_process() -> Result<Self> {
        let listed = fs::read_to_string("/proc/self/cgroup")?;
        let mut parent = Self::parse(&listed).context("this process has no memory cgroup")?;
        parent.remove_abandoned()?;
        if parent.version == Version::Two && !read(&parent.path, CONTROLLERS)?.contains("memory") {
            let leaf = parent.child("proof")?;
            write(&leaf.path, PROCESSES, process::id())?;
            parent.leaf = Some(leaf);
            write(&parent.path, CONTROLLERS, "+memory").context(
                "the proof must be alone in its cgroup; give make \
                 LAUNCHER='systemd-run --scope -p Delegate=yes'",
            )?;
        }
        Ok(parent)
    }

    fn parse(listed: &str) -> Option<Self> {
        let find = |controller: &str, version: Version| {
            let separator = format!(":{controller}:/");
            let own = listed.lines().find_map(|line| line.split_once(separator.as_str()))?.1;
            Some(Self { path: Path::new(ROOT).join(controller).join(own), version, leaf: None })
        };
        find("memory", Version::One).or_else(|| find("", Version::Two))
    }

    /// Removes the groups of proofs that were killed. The kernel keeps a group with processes.
    fn remove_abandoned(&self) -> Result<()> {
        let entries = fs::read_dir(&self.path);
        for entry in entries.with_context(|| format!("cannot list {}", self.path.display()))? {
            let name = entry?.file_name().to_string_lossy().into_owned();
            let creator = name.strip_prefix(PREFIX).and_then(|rest| rest.split('-').next());
            if creator.is_some_and(|creator| !Path::new("/proc").join(creator).exists()) {
                let _ = fs::remove_dir(self.path.join(&name));
            }
        }
        Ok(())
    }

    fn child(&self, name: &str) -> Result<Group> {
        let path = self.path.join(format!("{PREFIX}{}-{name}", process::id()));
        fs::create_dir(&path).with_context(|| format!("cannot create {}", path.display()))?;
        Ok(Group { path, version: self.version })
    }

    /// Creates a group with this much memory, and without swap space if the kernel counts that.
    pub fn limited(&self, name: &str, bytes: u64) -> Result<Group> {
        let group = self.child(name)?;
        let limit_swap = |file: &str, bytes: u64| match group.path.join(file).exists() {
            true => write(&group.path, file, bytes),
            false => Ok(()),
        };
        match self.version {
            Version::One => {
                write(&group.path, "memory.limit_in_bytes", bytes)?;
                limit_swap("memory.memsw.limit_in_bytes", bytes)?;
            }
            Version::Two => {
                write(&group.path, "memory.max", bytes)?;
                limit_swap("memory.swap.max", 0)?;
            }
        }
        Ok(group)
    }
}

impl Drop for Parent {
    fn drop(&mut self) {
        if self.leaf.is_some() {
            // After a failure the leaf cannot be removed, and reports that.
            let _ = write(&self.path, CONTROLLERS, "-memory");
            let _ = write(&self.path, PROCESSES, process::id());
        }
    }
}

impl Group {
    /// Returns the words before a command that is to run in this group.
    pub fn wrapper(&self) -> Vec<String> {
        let file = self.path.join(PROCESSES).display().to_string();
        ["sh", "-c", "echo $$ > \"$0\" && exec \"$@\"", &file].map(str::to_owned).into()
    }

    pub fn processes(&self) -> Result<Vec<u32>> {
        let listed = read(&self.path, PROCESSES)?;
        listed.lines().map(|line| line.parse().context("a process id is a number")).collect()
    }

    /// Returns the number of processes that the kernel has killed for lack of memory.
    pub fn oom_kills(&self) -> Result<usize> {
        let file = match self.version {
            Version::One => "memory.oom_control",
            Version::Two => "memory.events",
        };
        let events = read(&self.path, file)?;
        let count = events.lines().find_map(|line| line.strip_prefix("oom_kill "));
        Ok(count.context("the kernel does not count its kills")?.parse()?)
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        let began = Instant::now();
        while let Err(error) = fs::remove_dir(&self.path) {
            if began.elapsed() > REMOVAL_TIMEOUT {
                eprintln!("cannot remove {}: {error}", self.path.display());
                break;
            }
            sleep(REMOVAL_PAUSE);
        }
    }
}

fn read(group: &Path, file: &str) -> Result<String> {
    let path = group.join(file);
    fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))
}

fn write(group: &Path, file: &str, value: impl Display) -> Result<()> {
    let path = group.join(file);
    fs::write(&path, value.to_string()).with_context(|| format!("cannot write {}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parent_is_the_own_group_in_the_hierarchy_that_limits_memory() {
        let path = |listed: &str| Parent::parse(listed).map(|parent| parent.path.clone());
        assert_eq!(path("0::/\n4:memory:/a/b\n"), Some(Path::new(ROOT).join("memory/a/b")));
        assert_eq!(path("0::/a\n"), Some(Path::new(ROOT).join("a")));
        assert_eq!(path("8:pids:/a\n"), None);
    }
}
