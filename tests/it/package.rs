//! The packages of `make package`: their files, the service, the scripts, and the rules for
//! monitoring. `make test-install` also installs, upgrades and removes the Debian package.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use quorate::compile_cache::COMPILED_MODULES;
use quorate_tests::daemon::Reaper;
use quorate_tests::files::files;
use quorate_tests::{
    Ended, Frontend, Mariadb, binary, compiled_modules, eventually, free_ports, modules,
    send_signal,
};
use rustix::process::Signal;
use tempfile::TempDir;

/// Maximum exposure of the service, as `systemd-analyze security` measures it: 0 to 100.
const EXPOSURE_MAX: u32 = 20;

/// Makes the packages of the program under test in a folder.
pub(crate) fn make(out: &Path) {
    let mut script = Command::new(xtask::workspace().join("xtask/package.sh"));
    script.env(COMPILED_MODULES, compiled_modules());
    script.args(["--draft", "--lease", modules::LEASE]);
    Ended::of(script.arg(binary()).arg(out)).expect(0, &[".deb", ".tar.gz"]);
}

/// A Debian package that was unpacked, but not installed.
struct Unpacked {
    dir: TempDir,
}

impl Unpacked {
    fn new() -> Self {
        let dir = crate::folder();
        make(dir.path());
        let package = &files(dir.path(), ".deb")[0];
        let unpacked = Self { dir };
        let mut dpkg = Command::new("dpkg-deb");
        Ended::of(dpkg.arg("--raw-extract").arg(package).arg(unpacked.root())).expect(0, &[]);
        unpacked
    }

    fn root(&self) -> PathBuf {
        self.dir.path().join("root")
    }

    fn text(&self, path: &str) -> String {
        let text = fs::read_to_string(self.root().join(path));
        text.unwrap_or_else(|error| panic!("{path}: {error}"))
    }

    /// Returns the value of a key of the unit.
    fn of_unit(&self, key: &str) -> String {
        let unit = self.text("usr/lib/systemd/system/quorate.service");
        let mut values = unit.lines().filter_map(|line| line.strip_prefix(key)?.strip_prefix('='));
        values.next().unwrap_or_else(|| panic!("the unit has no {key}")).to_owned()
    }
}

#[test]
fn the_tarball_of_a_new_release_leaves_the_configuration_as_it_is() {
    let dir = crate::folder();
    make(dir.path());
    let home = dir.path().join("home");
    fs::create_dir(&home).expect("a test may create folders");
    let run = |script: &str| {
        let mut bash = Command::new("bash");
        bash.args(["-euc", script]).current_dir(&home);
        Ended::of(bash.env_remove("QUORATE_CONF").env_remove("QUORATE_HOME")).expect(0, &[])
    };
    let unpack = "tar -xzf ../quorate-*.tar.gz --strip-components 1";

    let first = run(&format!("{unpack}; bin/start_fe.sh --version; cat conf/fe.conf"));
    assert!(first.contains("# priority_networks"), "{first}");
    let kept = run(&format!("echo rest_port=1 > conf/fe.conf; {unpack}; cat conf/fe.conf"));
    assert_eq!(kept, "rest_port=1\n");
}

#[test]
fn the_debian_package_has_program_configuration_and_a_manual_for_each_command() {
    let package = Unpacked::new();
    let files_kept = ["default/quorate", "needrestart/conf.d/quorate.conf", "quorate/fe.conf"];
    let files_kept = files_kept.map(|file| format!("/etc/{file}\n")).concat();
    assert_eq!(package.text("DEBIAN/conffiles"), files_kept);
    assert!(package.root().join("usr/share/quorate/client.proto").is_file());
    let clients = package.root().join("usr/share/quorate/clients");
    assert!(clients.join("typescript/src/index.js").is_file());
    assert_eq!(files(&clients, "-py3-none-any.whl").len(), 1);
    let lease = fs::read(package.root().join("usr/share/quorate/modules/lease.wasm"));
    assert!(lease.is_ok_and(|file| file.starts_with(b"\0asm")));
    let control = package.text("DEBIAN/control");
    assert!(control.contains("Depends: libc6 (>= "), "{control}");
    assert_eq!(control.matches('@').count(), 1, "only the maintainer's address has one: {control}");
    for script in files(&package.root().join("DEBIAN"), "") {
        if ["control", "conffiles"].iter().all(|name| !script.ends_with(name)) {
            Ended::of(Command::new("sh").arg("-n").arg(&script)).expect(0, &[]);
        }
    }

    let help = quorate_tests::run_program(["--help"]).expect(0, &[]);
    let (_, commands) = help.split_once("Commands:\n").expect("the help lists commands");
    let commands = commands.lines().take_while(|line| !line.is_empty());
    // Lines that continue a description have more spaces.
    let first = |line: &str| Some(line.strip_prefix("  ")?.split(' ').next()?.to_owned());
    let commands: Vec<_> = commands.filter_map(first).filter(|name| !name.is_empty()).collect();
    let has = |name: &str| commands.iter().any(|command| command == name);
    assert!(has("start") && !has("manual"), "{commands:?}");
    let share = package.root().join("usr/share");
    for command in commands.iter().filter(|command| *command != "help") {
        let page = share.join(format!("man/man1/quorate-{command}.1.gz"));
        assert!(page.exists(), "{}", page.display());
    }
    for script in [
        "bash-completion/completions/quorate",
        "fish/vendor_completions.d/quorate.fish",
        "zsh/vendor-completions/_quorate",
    ] {
        assert!(package.text(&format!("usr/share/{script}")).contains("helper"), "{script}");
    }
}

#[test]
fn systemd_knows_every_line_of_the_unit_and_shuts_the_service_in() {
    if Command::new("systemd-analyze").arg("--version").output().is_err() {
        eprintln!("there is no systemd-analyze, which would check the unit");
        return;
    }
    let dir = crate::folder();
    let unit = fs::read_to_string(xtask::workspace().join("conf/quorate.service"));
    // The program is not installed here, and an absent one would be an error.
    let unit = unit.expect("the unit can be read").replace("/usr/bin/quorate", "/bin/true");
    let path = dir.path().join("quorate.service");
    fs::write(&path, &unit).expect("a test may write files");
    let mut verify = Command::new("systemd-analyze");
    let ended = Ended::of(verify.args(["verify", "--man=no"]).arg(&path));
    assert_eq!((ended.code, ended.err.as_str()), (Some(0), ""));
    let mut security = Command::new("systemd-analyze");
    security.args(["security", "--offline=true", "--no-pager"]);
    security.arg(format!("--threshold={EXPOSURE_MAX}"));
    Ended::of(security.arg(&path)).expect(0, &["Overall exposure level"]);
    // The frontend compiles modules to machine code.
    assert!(!unit.contains("\nMemoryDenyWriteExecute"), "the service could not run modules");
}

/// The service, started as systemd starts it. Killed when dropped.
struct Service {
    _reaper: Reaper,
    process: Child,
    /// The socket on which systemd would wait.
    messages: UnixDatagram,
}

impl Service {
    /// Starts what the unit runs, on free ports and with the folders below that of the package.
    fn start(package: &Unpacked, query_port: u16) -> Self {
        let root = package.root();
        let conf = root.join("etc/quorate/fe.conf");
        let text = package.text("etc/quorate/fe.conf");
        fs::write(&conf, text.replace("= /var/", &format!("= {}/var/", root.display())))
            .expect("a test may write files");
        let address = package.dir.path().join("notify");
        let messages = UnixDatagram::bind(&address).expect("a test may create sockets");
        messages.set_read_timeout(Some(Duration::from_secs(60))).expect("the time is not 0");

        let line = package.of_unit("ExecStart");
        let mut words = line.split(' ').map(|word| match word.strip_prefix('/') {
            Some(path) => root.join(path),
            None => PathBuf::from(word),
        });
        let mut command = Command::new(words.next().expect("the unit names a program"));
        command.args(words).env("NOTIFY_SOCKET", &address).env("WATCHDOG_USEC", "200000");
        let [edit_log, rpc, http] = free_ports();
        for (key, port) in
            [("EDIT_LOG", edit_log), ("RPC", rpc), ("HTTP", http), ("QUERY", query_port)]
        {
            command.env(format!("QUORATE_{key}_PORT"), port.to_string());
        }
        let process = command.stdin(Stdio::null()).spawn().expect("the program starts");
        let reaper = Reaper::new(&[root.join("var/lib/quorate/meta")]);
        Self { _reaper: reaper, process, messages }
    }

    /// Waits for a message to systemd that contains this line.
    fn wait_message(&self, line: &str) {
        let mut buffer = [0; 4096];
        loop {
            let length = self.messages.recv(&mut buffer).expect("a message arrives in time");
            let message = String::from_utf8_lossy(&buffer[..length]).into_owned();
            if message.lines().any(|found| found == line) {
                return;
            }
        }
    }
}

#[test]
fn the_service_tells_systemd_when_it_serves_lives_and_stops() {
    let package = Unpacked::new();
    let [query_port] = free_ports();
    let mut service = Service::start(&package, query_port);
    service.wait_message("READY=1");
    let password = package.text("var/lib/quorate/meta/secrets/root.password");
    Mariadb::new(query_port).login("root", password.trim()).ok("CREATE DATABASE served");
    service.wait_message("WATCHDOG=1");
    let compiled = files(&package.root().join("var/lib/quorate/meta/modules"), ".module");
    assert_eq!(compiled, [] as [PathBuf; 0], "the program has the machine code of its catalog");
    assert!(package.text("var/log/quorate/fe.log").contains("serves clients"));
    assert_eq!(package.of_unit("KillSignal"), "SIGUSR1");
    send_signal(service.process.id(), Signal::USR1);
    service.wait_message("STOPPING=1");
    let ended = eventually("the service ends", || {
        service.process.try_wait().expect("a child can be waited for")
    });
    assert!(ended.success(), "{ended}");
}

#[test]
fn the_start_scripts_leave_the_configuration_to_the_program() {
    let dir = crate::folder();
    let path = |name: &str| dir.path().join(name);
    for folder in ["bin", "conf"] {
        fs::create_dir(path(folder)).expect("a test may create folders");
    }
    for script in ["fe_env.sh", "start_fe.sh"] {
        let source = xtask::workspace().join("bin").join(script);
        fs::copy(source, path("bin").join(script)).expect("scripts can be copied");
    }
    // Stands for the program and prints its environment.
    fs::write(path("bin/quorate"), "#!/bin/sh\nenv\n").expect("a test may write files");
    let mut chmod = Command::new("chmod");
    Ended::of(chmod.arg("+x").arg(path("bin/quorate"))).expect(0, &[]);
    let run = |conf: &str| {
        fs::write(path("conf/fe.conf"), conf).expect("a test may write files");
        let mut script = Command::new("bash");
        script.arg(path("bin/start_fe.sh")).env_remove("QUORATE_CONF").env_remove("QUORATE_HOME");
        Ended::of(script.env("FOLDER", "/folder${FOLDER}"))
    };
    let shown = run("LOG_DIR = /a$b/${FOLDER}/c\nPID_DIR=\"/run\"\nPATH = /evil\nUID = 5\n\
                     LD_PRELOAD = /evil.so\nJAVA_OPTS = -X\n");
    let shown = shown.expect(0, &["QUORATE_CONF=", "STARROCKS_HOME="]);
    assert!(!shown.contains("evil") && !shown.contains("JAVA_OPTS"), "{shown}");
    fs::remove_file(path("bin/quorate")).expect("the file exists");
    let linked = std::os::unix::fs::symlink(quorate_tests::binary(), path("bin/quorate"));
    linked.expect("a test may create links");
    run("LOG_DIR = ${MISSING}/log").expect(2, &["fe.conf:1", "${MISSING} is not set"]);
}

/// Returns the names of metrics in a text.
fn metrics(text: &str) -> BTreeSet<&str> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let of_metric = |word: &&str| {
        ["quorate_", "starrocks_fe_", "process_"].iter().any(|prefix| word.starts_with(prefix))
    };
    words.filter(of_metric).collect()
}

#[test]
fn the_dashboard_and_the_alerts_ask_for_metrics_that_a_leader_offers() {
    let text = |name: &str| {
        fs::read_to_string(xtask::workspace().join("conf").join(name)).expect("the file exists")
    };
    let (dashboard, alerts) = (text("dashboard.json"), text("alerts.yml"));
    let parsed: serde_json::Value = serde_json::from_str(&dashboard).expect("the file is JSON");
    assert!(parsed["panels"].as_array().is_some_and(|panels| panels.len() > 10));
    let asked: BTreeSet<_> = metrics(&dashboard).into_iter().chain(metrics(&alerts)).collect();
    assert!(asked.len() > 20, "{asked:?}");

    let dir = crate::folder();
    let mut frontend = Frontend::new(dir.path(), None, None);
    frontend.start_and_wait();
    let mut missing = Vec::new();
    // The leader offers metrics of all frontends once it has asked them.
    eventually(&format!("the metrics include all of {asked:?}"), || {
        let shown = frontend.get("/metrics");
        let mut offered = BTreeSet::new();
        for line in shown.lines().filter_map(|line| line.strip_prefix("# TYPE ")) {
            let (name, kind) = line.split_once(' ').expect("a metric has a type");
            offered.insert(name.to_owned());
            if kind == "summary" || kind == "histogram" {
                offered.extend([format!("{name}_sum"), format!("{name}_count")]);
            }
            offered.extend((kind == "histogram").then(|| format!("{name}_bucket")));
        }
        let lacking = asked.iter().filter(|name| !offered.contains(**name));
        let lacking: Vec<_> = lacking.map(|name| (*name).to_owned()).collect();
        if lacking != missing {
            eprintln!("not offered: {lacking:?}");
            missing = lacking;
        }
        missing.is_empty().then_some(())
    });
}

#[test]
fn no_module_contains_a_folder_of_its_builder() {
    use modules::{CATALOG_1, CATALOG_2, FAULTY, KV, KV_2};
    let sysroot = Ended::of(Command::new("rustc").arg("--print=sysroot")).expect(0, &[]);
    let workspace = xtask::workspace().display().to_string();
    let target = Path::new(KV).ancestors().nth(6).expect("the module is in a target folder");
    let sources = format!("{}/lib/rustlib", sysroot.trim());
    let of_cargo = ["registry/src", "git/checkouts", "index.crates.io"];
    let folders = [&workspace, &target.display().to_string(), &sources].map(|it| format!("{it}/"));
    for module in [CATALOG_1, CATALOG_2, KV, KV_2, FAULTY] {
        let bytes = fs::read(module).expect("the module was built");
        let text = String::from_utf8_lossy(&bytes);
        for folder in folders.iter().map(String::as_str).chain(of_cargo) {
            assert!(!text.contains(folder), "{module} contains {folder}");
        }
        assert!(text.contains("guest-sdk/src/"), "{module} names no place of a panic");
    }
}

#[test]
fn a_module_in_c_is_the_same_in_every_folder() {
    let dir = crate::folder();
    let source = fs::read_to_string(xtask::workspace().join("modules/counters/counters.c"));
    let named = "\n__attribute__((export_name(\"f\"))) const char *f(void) { return __FILE__; }\n";
    let source = source.expect("the source can be read") + named;
    let [one, other] = ["one", "the other"].map(|name| {
        let folder = dir.path().join(name);
        fs::create_dir(&folder).expect("a test may create folders");
        fs::write(folder.join("counters.c"), &source).expect("a test may write files");
        let component = folder.join(format!("{name}.wasm"));
        xtask::clang::build(&folder, &[], &component).expect("the module builds");
        xtask::sha256(&component).expect("the module was written")
    });
    assert_eq!(one, other);
}

#[test]
fn the_version_names_the_commit_of_a_clone() {
    // Only a release build does: `make test-install` checks such a program.
    let shown = quorate_tests::run_program(["--version"]).expect(0, &[]);
    assert_eq!(
        shown.trim(),
        concat!("quorate ", env!("CARGO_PKG_VERSION"), " (with crash points)")
    );

    let dir = crate::folder();
    let git = |arguments: &str| {
        let mut git = Command::new("git");
        git.current_dir(dir.path()).env_remove("GIT_DIR").env_remove("GIT_INDEX_FILE");
        git.args([
            "-c",
            "user.name=n",
            "-c",
            "user.email=n@example.org",
            "-c",
            "commit.gpgsign=false",
        ]);
        Ended::of(git.args(arguments.split(' '))).expect(0, &[])
    };
    assert_eq!(xtask::Commit::of(dir.path()), None);
    for arguments in ["init -b trunk", "commit --allow-empty -m first", "pack-refs --all"] {
        git(arguments);
    }
    let commit = xtask::Commit::of(dir.path()).expect("the folder is a clone");
    assert!(git("rev-parse HEAD").starts_with(&commit.name), "{commit:?}");
    assert!(commit.watched.iter().all(|path| path.exists()), "{commit:?}");
    let branch = dir.path().join(".git/refs/heads/trunk");
    assert!(commit.watched.iter().any(|path| branch.starts_with(path)), "{commit:?}");
    fs::create_dir(dir.path().join("unpacked")).expect("a test may create folders");
    assert_eq!(xtask::Commit::of(&dir.path().join("unpacked")), None);
}

#[test]
fn no_package_is_made_of_a_program_with_crash_points() {
    let out = crate::folder();
    for script in ["xtask/package.sh", "xtask/wheel.sh"] {
        let mut make = Command::new(xtask::workspace().join(script));
        Ended::of(make.arg(binary()).arg(out.path())).expect(1, &["make production"]);
    }
    assert_eq!(files(out.path(), ""), Vec::<PathBuf>::new());
}
