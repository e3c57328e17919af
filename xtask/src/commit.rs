//! Finds the commit of the sources.

use std::path::{Path, PathBuf};
use std::process::Command;

/// The commit that is checked out. Uncommitted changes are not told, because Cargo could only
/// notice them by running a build script after every edit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Commit {
    /// The abbreviated hash.
    pub name: String,
    /// Files or folders of which one changes with the commit. All exist, because Cargo would
    /// otherwise run a build script that watches them in every build.
    pub watched: Vec<PathBuf>,
}

impl Commit {
    /// Returns the commit of a clone. Returns `None` without git, and for sources that merely lie
    /// within another repository.
    pub fn of(root: &Path) -> Option<Self> {
        if !root.join(".git").exists() {
            return None;
        }
        let name = git(root, &["rev-parse", "--short=7", "HEAD"])?;
        let path = |name: &str| Some(root.join(git(root, &["rev-parse", "--git-path", name])?));
        let mut watched = vec![path("HEAD")?];
        let tables = [
            path("reftable")?,
            root.join(git(root, &["rev-parse", "--git-common-dir"])?).join("reftable"),
        ];
        watched.extend(tables.into_iter().filter(|folder| folder.exists()));
        if let Some(branch) = git(root, &["symbolic-ref", "--quiet", "HEAD"]) {
            // A packed branch has no file until its next commit.
            watched.extend(path(&branch)?.ancestors().find(|it| it.exists()).map(Path::to_owned));
        }
        Some(Self { name, watched })
    }
}

/// Returns the line that a git command prints, if it succeeds.
fn git(root: &Path, arguments: &[&str]) -> Option<String> {
    let mut git = Command::new("git");
    let output = git.current_dir(root).env_remove("GIT_DIR").args(arguments).output().ok()?;
    let line = String::from_utf8(output.stdout).ok().filter(|_| output.status.success())?;
    Some(line.trim_end().to_owned())
}
