//! Frontends of one machine compile a module once, and commands wait while a frontend compiles. A
//! test that holds the lock of a module stands for a slow compiler.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufRead, BufReader, Lines, PipeReader};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::{Child, Command};

use quorate::compile_cache::COMPILED_MODULES;
use quorate_tests::daemon::Reaper;
use quorate_tests::files::files;
use quorate_tests::guide::SecondTerminal;
use quorate_tests::{Cluster, Frontend, binary, free_dev_ports, modules, run_program};

/// A command whose output is read while it runs.
pub struct Running(Child, Lines<BufReader<PipeReader>>);

impl Running {
    pub fn start(mut command: Command) -> Self {
        let (reader, writer) = std::io::pipe().expect("a test may create pipes");
        command.stderr(writer.try_clone().expect("a pipe can be shared")).stdout(writer);
        Self(command.spawn().expect("the program starts"), BufReader::new(reader).lines())
    }

    /// Reads up to the first line that fits.
    #[track_caller]
    pub fn read_until(&mut self, fits: impl Fn(&str) -> bool) {
        let mut seen = String::new();
        for line in self.1.by_ref().map_while(Result::ok) {
            if fits(&line) {
                return;
            }
            seen += &format!("{line}\n");
        }
        panic!("the command has ended:\n{seen}");
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Keeps the frontends that share a folder from compiling a module, until the result is dropped.
fn hold(folder: &Path, module: &str) -> File {
    let digest = xtask::sha256(module.as_ref()).expect("the module is built");
    let lock = File::create(folder.join(format!("{digest}.lock"))).expect("a test may write files");
    lock.lock().expect("the file can be locked");
    lock
}

/// Starts a cluster of the module `kv`, whose last frontend shares no compiled module with others.
fn cluster_with_own_folder(dir: &Path, size: usize) -> Cluster {
    Cluster::start_prepared(dir, size, Some(modules::KV), |at, frontend| {
        if at + 1 == size {
            frontend.set_environment(COMPILED_MODULES, &dir.to_string_lossy());
        }
    })
}

fn publish(frontend: &Frontend, more: &[&str]) -> Running {
    let mut command = Command::new(binary());
    command.args(["module", "--endpoints", &frontend.rpc(), "publish"]).args(more);
    Running::start(command)
}

#[test]
fn the_frontends_of_quorate_dev_compile_each_module_once() {
    let (dir, base_port) = (crate::folder(), free_dev_ports());
    let mut dev = Command::new(binary());
    dev.args(["dev", "--module", modules::KV, "--base-port", &base_port.to_string(), "--dir"]);
    let _cluster = SecondTerminal::start(dev.arg(dir.path()).env(COMPILED_MODULES, ""));
    let endpoint = format!("127.0.0.1:{}", base_port + 6);
    run_program(["module", "--endpoints", &endpoint, "publish", "--stamp", modules::KV])
        .expect(0, &["installed kv@1.0.0+dev.", "activated at LSN"]);

    let [first, second, third] = [1, 2, 3].map(|number| {
        let compiled = files(&dir.path().join(format!("fe{number}/meta/modules")), ".module");
        let inode = |path: &_| Path::metadata(path).expect("the file exists").ino();
        compiled.iter().map(|path| inode(path)).collect::<BTreeSet<_>>()
    });
    assert_eq!((first.len(), &second, &third), (4, &first, &first), "two modules on two engines");
}

#[test]
fn publish_waits_for_a_voter_that_compiles_unless_a_quorum_is_enough() {
    let dir = crate::folder();
    let cluster = cluster_with_own_folder(dir.path(), 3);
    let first = &cluster.frontends[0];
    first.mariadb().ok("CREATE USER author IDENTIFIED BY 'x'; GRANT PLUGIN ON SYSTEM TO author");
    let password = dir.path().join("password").display().to_string();
    std::fs::write(&password, "x").expect("a test may write files");
    let lock = hold(dir.path(), modules::KV_TWIN);
    let as_author = ["--user", "author", "--password-file", &password, modules::KV_TWIN];
    let mut publishers = [publish(first, &[modules::KV_TWIN]), publish(first, &as_author)];
    for publisher in &mut publishers {
        publisher
            .read_until(|it| it.starts_with("waiting for") && it.ends_with("compile kv@1.0.1"));
    }
    let [mut root, author] = publishers;
    drop(author);
    drop(lock);
    root.read_until(|line| line.starts_with("activated at LSN"));

    let _lock = hold(dir.path(), modules::KV_2);
    publish(first, &["--quorum", "--limit=0", modules::KV_2])
        .read_until(|line| line.starts_with("activated at LSN"));
}

#[test]
fn publish_does_not_wait_for_a_voter_that_is_down() {
    let mut cluster = Cluster::start_with(3, Some(modules::KV));
    let [leader, follower, _] = cluster.leader_and_followers();
    cluster.frontends[follower].kill();
    cluster.frontends[leader]
        .module(&["publish", modules::KV_TWIN])
        .expect(1, &["not acknowledged"]);
}

#[test]
fn publish_dev_and_a_daemon_outwait_a_compilation_of_over_two_minutes() {
    let [installing, starting] = [crate::folder(), crate::folder()];
    let cluster = cluster_with_own_folder(installing.path(), 1);
    let locks = [hold(installing.path(), modules::KV_TWIN), hold(starting.path(), modules::KV)];
    let mut dev = Command::new(binary());
    dev.args(["dev", "--temporary", "--module", modules::KV])
        .env(COMPILED_MODULES, starting.path());
    let frontend = Frontend::new(&starting.path().join("daemon"), None, None);
    let _reaper = Reaper::new(&[frontend.meta_dir()]);
    let mut daemon = Command::new(binary());
    daemon.args(["start", "--daemon", "--module", modules::KV]).args(frontend.setting_arguments());
    daemon.env(COMPILED_MODULES, starting.path()).current_dir(starting.path());
    let mut commands = [
        (publish(&cluster.frontends[0], &[modules::KV_TWIN]), "activated at LSN"),
        (Running::start(dev), "Ctrl-C stops"),
        (Running::start(daemon), "serves as process"),
    ];

    let seconds = |line: &str| line.rsplit_once('(')?.1.strip_suffix(" s)")?.parse::<u32>().ok();
    for (command, _) in &mut commands {
        command.read_until(|line| line.contains("compil") && seconds(line) > Some(125));
    }
    drop(locks);
    for (command, success) in &mut commands {
        command.read_until(|line| line.contains(*success));
    }
}
