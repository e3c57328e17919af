//! Projects in TypeScript, as `quorate module new` writes them.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::{Ended, binary, run_program};

/// The folder of a module in TypeScript. Its packages are those of `xtask/setup.sh typescript`.
pub struct TypeScriptProject {
    pub folder: PathBuf,
    /// `PATH`, with a Node.js that is new enough at its start.
    path: OsString,
}

impl TypeScriptProject {
    /// Creates the template for the module `name` in a new folder.
    ///
    /// # Panics
    /// If a tool is missing, or if the folder exists.
    pub fn new(folder: &Path, name: &str) -> Self {
        let mut setup = Command::new(xtask::workspace().join("xtask/setup.sh"));
        let tools = Ended::of(setup.args(["typescript", "node"]));
        assert_eq!(tools.code, Some(0), "{}", tools.err);
        let [packages, node] = Vec::from_iter(tools.out.lines().map(Path::new))[..] else {
            panic!("the set-up prints two paths: {}", tools.out)
        };

        let words = ["module", "new", name, "--language", "ts", "--path"].map(OsString::from);
        run_program(words.into_iter().chain([folder.into()])).expect(0, &["npm install"]);
        std::os::unix::fs::symlink(packages.join("node_modules"), folder.join("node_modules"))
            .expect("a test may link folders");

        let mut path = OsString::from(node.parent().expect("a program is in a folder"));
        path.extend([":".into(), std::env::var_os("PATH").unwrap_or_default()]);
        Self { folder: folder.to_owned(), path }
    }

    /// Works as [`new`](Self::new), with the sources in `tests/typescript/NAME`.
    ///
    /// # Panics
    /// If there are no such sources.
    pub fn of_sources(folder: &Path, name: &str) -> Self {
        let project = Self::new(folder, name);
        fs::remove_file(folder.join("src/service.test.ts")).expect("the template has a test");
        let sources = fs::read_dir(xtask::workspace().join("tests/typescript").join(name));
        for source in sources.expect("the sources exist").flatten() {
            let copy = folder.join("src").join(source.file_name());
            fs::copy(source.path(), copy).expect("a test may copy files");
        }
        project
    }

    /// Replaces a text in one of the files.
    ///
    /// # Panics
    /// If the file lacks the text.
    pub fn edit(&self, file: &str, old: &str, new: &str) {
        let text = fs::read_to_string(self.folder.join(file)).expect("the file exists");
        assert!(text.contains(old), "{file} lacks {old}");
        fs::write(self.folder.join(file), text.replace(old, new)).expect("a test may write files");
    }

    /// Returns a command that runs in the folder.
    pub fn command(&self, program: impl AsRef<std::ffi::OsStr>) -> Command {
        let mut command = Command::new(program);
        command.current_dir(&self.folder).env("PATH", &self.path);
        command
    }

    /// Runs a script of `package.json`.
    pub fn npm(&self, script: &str) -> Ended {
        Ended::of(self.command("npm").args(["run", "--silent", script]))
    }

    /// Builds the component with this version, and returns its path.
    ///
    /// # Panics
    /// If the project does not build.
    pub fn component(&self, version: &str) -> String {
        let assignment = format!("version={version}");
        Ended::of(self.command("npm").args(["pkg", "set", &assignment])).expect(0, &[]);
        self.npm("build").expect(0, &[]);
        let component = self.folder.join(format!("target/{version}.wasm"));
        let mut pack = self.command(binary());
        pack.args(["module", "pack", "target/module.core.wasm", "--out"]).arg(&component);
        Ended::of(&mut pack).expect(0, &[]);
        component.display().to_string()
    }
}
