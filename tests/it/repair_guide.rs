//! Runs the repairs of `docs/operate/repair.md` as root, for a frontend that has a user of its own
//! and a volume as its data directory.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate::compile_cache::COMPILED_FOLDER;
use quorate_tests::daemon::Reaper;
use quorate_tests::disk::Disk;
use quorate_tests::guide::blocks;
use quorate_tests::{Ended, Frontend, binary, compiled_modules};
use tempfile::TempDir;

const GUIDE: &str = include_str!("../../docs/operate/repair.md");
/// The user and the group of the service.
const USER: u32 = 4711;
const DISK_BYTES: u64 = 512 << 20;
const PORT_KEYS: [&str; 5] = ["edit_log_port", "rpc_port", "query_port", "http_port", "rest_port"];

/// A machine with the folders of the Debian package below a temporary one.
struct Machine {
    _reaper: Reaper,
    disk: Option<Disk>,
    /// Has the ports and the clients. It is never started itself.
    ports: Frontend,
    dir: TempDir,
}

impl Machine {
    fn new() -> Self {
        let dir = crate::folder();
        let root = dir.path();
        set_mode(root, 0o755);
        for folder in ["var/lib/quorate", "var/log/quorate"] {
            fs::create_dir_all(root.join(folder)).expect("a test may create folders");
            chown(root.join(folder), Some(USER), Some(USER)).expect("this test must run as root");
        }
        // The user may be unable to reach the folder of the build.
        let program = root.join("quorate");
        let linked = fs::hard_link(binary(), &program);
        linked.or_else(|_| fs::copy(binary(), &program).map(drop)).expect("the program is built");
        let compiled = root.join(COMPILED_FOLDER);
        fs::create_dir(&compiled).expect("a test may create folders");
        let catalog = xtask::sha256(quorate_tests::modules::CATALOG_1.as_ref())
            .expect("the catalog is built");
        for file in fs::read_dir(compiled_modules()).into_iter().flatten().flatten() {
            let name = file.file_name().to_string_lossy().into_owned();
            if name.starts_with(&catalog) && name.ends_with(".module") {
                fs::copy(file.path(), compiled.join(&name)).expect("a test may write files");
                set_mode(&compiled.join(name), 0o644);
            }
        }
        let ports = Frontend::new(&root.join("unused"), None, None);
        let mut conf = format!(
            "meta_dir = {0}/var/lib/quorate/meta\nsys_log_dir = {0}/var/log/quorate\n\
             pid_dir = {0}/var/log/quorate/run\nmin_free_disk_bytes = 1000000\nballast_bytes = 0\n\
             insecure = true\n",
            root.display()
        );
        for (key, port) in PORT_KEYS.iter().zip(ports.ports()) {
            conf += &format!("{key} = {port}\n");
        }
        fs::write(root.join("fe.conf"), conf).expect("a test may write files");
        let _reaper = Reaper::new(&[root.join("var/lib/quorate/meta")]);
        Self { _reaper, disk: None, ports, dir }
    }

    fn meta(&self) -> PathBuf {
        self.dir.path().join("var/lib/quorate/meta")
    }

    /// Mounts a volume that was just formatted as the data directory.
    fn new_volume(&mut self) {
        self.disk = None;
        self.disk = Some(Disk::mount(&self.meta(), DISK_BYTES));
    }

    /// Runs lines as root. `user` runs a command as the service's user, and so does `systemctl`.
    fn shell(&self, lines: &str) -> Ended {
        let root = self.dir.path().display().to_string();
        let lines = lines
            .replace("/var/", &format!("{root}/var/"))
            .replace("10.1.3.11", "127.0.0.1")
            .replace("--edit-log-port 9010", &format!("--edit-log-port {}", self.ports.ports()[0]))
            .replace("10.1.3.12:9020", &self.ports.rpc());
        let script = format!(
            "user() {{ setpriv --reuid {USER} --regid {USER} --clear-groups \"$@\"; }}\n\
             systemctl() {{ case $1 in start) user quorate start --conf fe.conf --daemon ;; \
             stop) user quorate stop --conf fe.conf ;; *) false ;; esac; }}\n{lines}"
        );
        let mut bash = Command::new("bash");
        bash.args(["-euc", &script]).current_dir(&root);
        Ended::of(bash.env("PATH", format!("{root}:/usr/sbin:/usr/bin:/sbin:/bin")))
    }

    fn ok(&self, lines: &str) {
        self.shell(lines).expect(0, &[]);
    }

    /// Checks that the frontend serves the data, and that root has left no file in its folders.
    fn check(&self) {
        assert_eq!(self.ports.mariadb().databases("kept").len(), 1);
        self.ok("systemctl stop quorate");
        let find =
            "find /var/lib/quorate /var/log/quorate -name lost+found -prune -o -uid 0 -print";
        assert_eq!(self.shell(find).expect(0, &[]), "");
        self.ok("systemctl start quorate");
    }
}

fn set_mode(path: &Path, mode: u32) {
    fs::set_permissions(path, Permissions::from_mode(mode)).expect("a test may change rights");
}

/// Returns the blocks of shell commands in a section of the guide.
fn lines(section: &str) -> Vec<String> {
    let found = blocks(GUIDE).into_iter().filter(|one| one.section == section && one.kind == "sh");
    found.map(|block| block.text).collect()
}

#[test]
fn root_repairs_the_volume_of_a_service_by_the_lines_of_the_guide() {
    let mut machine = Machine::new();
    machine.new_volume();
    machine.shell("systemctl start quorate").expect(2, &["chown -hR 4711:4711"]);
    machine.ok("quorate start --conf fe.conf --daemon");
    machine.ports.mariadb().ok("CREATE DATABASE kept");
    let save = lines("A state differs from the others")[1].clone();
    let (save, rebuild) = save.split_once("systemctl").expect("the block stops the frontend");
    machine.ok(save);
    machine.ok("quorate stop --conf fe.conf; cp good.backup quorate.backup");

    machine.new_volume();
    machine.ok(&lines("Restore")[0]);
    machine.check();

    machine.ok("systemctl stop quorate; mkdir /var/tmp; cp -a /var/lib/quorate/meta /var/tmp/fe2");
    let recover = lines("A majority is lost for good");
    machine.shell(&recover[0]).expect(1, &["nothing was changed"]);
    machine.ok(&recover[1]);
    machine.check();

    machine.ok(&format!("rm good.backup\n{save}"));
    machine.ok("systemctl stop quorate; rm -r /var/lib/quorate/meta/state");
    machine.ok(&format!("systemctl{rebuild}"));
    machine.check();
    machine.ports.mariadb().ok("ALTER SYSTEM CREATE IMAGE; CREATE DATABASE later");
    machine.ok(&lines("Verify a frontend")[0]);
}

#[test]
fn the_user_of_a_pod_works_on_a_volume_of_root_with_nothing_else_to_write_to() {
    let mut machine = Machine::new();
    let parent = machine.dir.path().join("var/lib/quorate");
    chown(parent, Some(0), Some(0)).expect("this test runs as root");
    let mount = |machine: &mut Machine| {
        machine.new_volume();
        chown(machine.meta(), Some(0), Some(USER)).expect("this test runs as root");
        set_mode(&machine.meta(), 0o2775);
    };
    mount(&mut machine);
    machine.ok("systemctl start quorate");
    machine.ports.mariadb().ok("CREATE DATABASE kept");
    machine.ok("quorate snapshot save b --endpoints 10.1.3.12:9020; chmod 644 b");
    machine.ok("systemctl stop quorate");

    mount(&mut machine);
    let repair = |command: &str| {
        let meta = "--meta-dir /var/lib/quorate/meta";
        machine.ok(&format!("TMPDIR=/var/lib user quorate {command} {meta}"));
    };
    repair("snapshot restore b --host 10.1.3.11 --edit-log-port 9010");
    repair("recover --yes");
    machine.ok("systemctl start quorate");
    machine.ports.mariadb().ok("CREATE DATABASE IF NOT EXISTS later; ALTER SYSTEM CREATE IMAGE");
    machine.ports.mariadb().ok("DROP DATABASE kept");
    machine.ok("systemctl stop quorate");
    repair("verify");
    let state = fs::metadata(machine.meta().join("state")).expect("there is a state");
    assert_eq!(state.mode() & 0o007, 0, "others cannot read the state");
}
