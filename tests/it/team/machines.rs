//! The machines of a team, with the addresses, names and ports of the manual. Each is a network
//! namespace without a way out, and a folder that stands for its root. The scripts in
//! `tests/stubs/machine` stand for apt-get and systemctl.
//!
//! A command on a machine gets an empty home, a `PATH`, and what the manual has exported there.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use quorate_tests::Ended;
use quorate_tests::daemon::Reaper;
use quorate_tests::disk::Disk;
use quorate_tests::prove::network::Namespaces;
use tempfile::TempDir;

pub(crate) use crate::deploy_guide::MACHINES as FRONTENDS;

/// The machine of MinIO.
pub const STORE: &str = "10.1.3.20";
/// The machine of the jobs and of the administrator.
pub const JOBS: &str = "10.1.3.50";

/// The room on a disk for its file system, beyond the space that is to be free.
const FILE_SYSTEM_BYTES: u64 = 256 << 20;
/// The data directory of the Debian package.
const META_DIR: &str = "var/lib/quorate/meta";
/// The lines of each log that a failed test prints.
const SHOWN_LINES: usize = 30;
/// The folders that the manual names, and that each machine has of its own.
const OWN_FOLDERS: [&str; 4] = ["/etc/", "/opt/", "/usr/local/", "/var/"];

pub struct Machines {
    /// The frontends end before their disks and their network go.
    _reaper: Reaper,
    disks: Vec<Disk>,
    network: Namespaces,
    dir: TempDir,
    /// The lines that have changed the terminal of a machine.
    terminals: BTreeMap<&'static str, String>,
}

fn all() -> impl Iterator<Item = &'static str> {
    FRONTENDS.into_iter().chain([STORE, JOBS])
}

impl Machines {
    /// Makes the machines. Each frontend gets a disk for data and logs, with `free_bytes` free.
    pub fn new(free_bytes: u64) -> Self {
        let dir = crate::folder();
        let addresses: Vec<_> = all().map(str::to_owned).collect();
        let network = Namespaces::with_addresses(&addresses, env!("CARGO_BIN_EXE_proof").into());
        let network = network.expect("this test must run as root, to make its network");
        let catalog = FRONTENDS.map(|address| format!("{address} catalog\n")).concat();
        let hosts = format!("127.0.0.1 localhost\n{STORE} minio\n{catalog}");
        fs::write(dir.path().join("hosts"), hosts).expect("a test may write files");
        fs::create_dir(dir.path().join("package")).expect("a test may create folders");
        for machine in all() {
            let root = dir.path().join(machine);
            for folder in ["root/target", "usr/local/bin"] {
                fs::create_dir_all(root.join(folder)).expect("a test may create folders");
            }
            fs::write(root.join("boot_id"), machine).expect("a test may write files");
            let package = root.join("root/target/package");
            std::os::unix::fs::symlink(dir.path().join("package"), package)
                .expect("a test may link folders");
        }
        let disk = |machine: &str| {
            let path = dir.path().join(machine).join("var");
            let disk = Disk::mount(&path, free_bytes + free_bytes / 8 + FILE_SYSTEM_BYTES);
            disk.leave(free_bytes);
            disk
        };
        let disks = FRONTENDS.map(disk).into();
        let meta_dirs = FRONTENDS.map(|machine| dir.path().join(machine).join(META_DIR));
        Self { _reaper: Reaper::new(&meta_dirs), disks, network, dir, terminals: BTreeMap::new() }
    }

    /// Returns the folder that each machine sees as `target/package`.
    pub fn packages(&self) -> PathBuf {
        self.dir.path().join("package")
    }

    pub fn root(&self, machine: &str) -> PathBuf {
        self.dir.path().join(machine)
    }

    pub fn home(&self, machine: &str) -> PathBuf {
        self.root(machine).join("root")
    }

    pub fn meta_dir(&self, machine: &str) -> PathBuf {
        self.root(machine).join(META_DIR)
    }

    /// Returns the free space of the fullest disk, in bytes.
    pub fn least_free_bytes(&self) -> u64 {
        self.disks.iter().map(Disk::free).min().expect("there are frontends")
    }

    /// Gives the absolute paths of a text the root of a machine.
    fn here(&self, machine: &str, text: &str) -> String {
        let root = self.root(machine);
        let own = |text: String, folder: &&str| {
            text.replace(folder, &format!("{}{folder}", root.display()))
        };
        OWN_FOLDERS.iter().fold(text.to_owned(), own)
    }

    /// Adds a text to a file. A relative path begins in the home.
    pub fn save(&self, machine: &str, path: &str, text: &str) {
        let path = self.home(machine).join(self.here(machine, path));
        let before = fs::read_to_string(&path).unwrap_or_default();
        fs::write(path, before + &self.here(machine, text)).expect("a test may write files");
    }

    /// Lets all later commands on a machine follow these lines, as in one terminal.
    pub fn keep(&mut self, machine: &'static str, lines: &str) {
        *self.terminals.entry(machine).or_default() += &format!("{lines}\n");
    }

    /// Returns the command that runs a script in the terminal of a machine.
    pub fn command(&self, machine: &str, script: &str) -> Command {
        let at = all().position(|known| known == machine).expect("the team has this machine");
        let root = self.root(machine);
        let programs = format!(
            "{}:{root}/usr/local/bin:{root}/usr/bin:{}",
            xtask::workspace().join("tests/stubs/machine").display(),
            std::env::var("PATH").expect("there is a PATH"),
            root = root.display()
        );
        // `ip` gives the command mounts of its own. A frontend knows its machine by the boot id.
        let identity = "mount --bind \"$ROOT/../hosts\" /etc/hosts
            mount --bind \"$ROOT/boot_id\" /proc/sys/kernel/random/boot_id";
        let mut command = self.network.command(at, "bash");
        command.args(["-euo", "pipefail", "-c"]);
        command.arg(format!("{identity}\n{}", self.in_terminal(machine, script)));
        command.env_clear().env("PATH", programs).env("ROOT", &root);
        command.env("HOME", self.home(machine)).current_dir(self.home(machine));
        command
    }

    fn in_terminal(&self, machine: &str, script: &str) -> String {
        let before = self.terminals.get(machine).map_or("", String::as_str);
        self.here(machine, &format!("{before}{script}"))
    }

    /// Runs a script that must succeed, and returns its standard output.
    #[track_caller]
    pub fn shell(&self, machine: &str, script: &str) -> String {
        let ended = Ended::of(&mut self.command(machine, script));
        assert_eq!(ended.code, Some(0), "on {machine}: {script}\n{}{}", ended.out, ended.err);
        ended.out
    }

    /// Runs a line that needs a package registry, with the network and the settings of this machine.
    #[track_caller]
    pub fn download(&self, machine: &str, line: &str) {
        let mut bash = Command::new("bash");
        bash.args(["-euo", "pipefail", "-c", &self.in_terminal(machine, line)]);
        Ended::of(bash.current_dir(self.home(machine))).expect(0, &[]);
    }
}

impl Drop for Machines {
    fn drop(&mut self) {
        for machine in FRONTENDS.iter().filter(|_| std::thread::panicking()) {
            let log = fs::read_to_string(self.root(machine).join("var/log/quorate/fe.log"));
            let log = log.unwrap_or_default();
            let lines: Vec<_> = log.lines().collect();
            let tail = &lines[lines.len().saturating_sub(SHOWN_LINES)..];
            eprintln!("--- {machine}\n{}", tail.join("\n"));
        }
    }
}
