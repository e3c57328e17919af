//! Types the sections of the README that deploy a cluster, build the catalog and swap it, and the
//! guide that changes the catalog. `tests/wheel/test_pages.py` types the other sections.

use std::fs;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use quorate::faults::MACHINE_ID;
use quorate_tests::daemon::Reaper;
use quorate_tests::guide::{Block, SecondTerminal, blocks, like};
use quorate_tests::prove::network::Namespaces;
use quorate_tests::{Ended, Mariadb, author, binary, eventually, free_dev_ports, set_up};

const README: &str = include_str!("../../README.md");
const GUIDE: &str = include_str!("../../docs/extend/change-the-catalog.md");
/// The network of the machines in the README.
const NETWORK: &str = "10.1.3.";
/// A line that separates the outputs of two blocks.
const NEXT_BLOCK: &str = "--- next block ---";

fn sections(names: &[&str]) -> Vec<Block> {
    let found: Vec<_> =
        blocks(README).into_iter().filter(|it| names.contains(&&*it.section)).collect();
    assert!(names.iter().all(|name| found.iter().any(|block| block.section == *name)), "{names:?}");
    found
}

/// Returns each block of commands with the output that the page shows after it.
fn commands(blocks: &[Block]) -> impl Iterator<Item = (&str, &str)> {
    blocks.iter().enumerate().filter(|(_, block)| block.kind == "sh").map(|(at, block)| {
        let shown = blocks.get(at + 1).filter(|next| next.kind == "text");
        (block.text.as_str(), shown.map_or("", |shown| shown.text.as_str()))
    })
}

#[track_caller]
fn assert_shown(wanted: &str, shown: &str) {
    let mut lines = shown.lines();
    for line in wanted.lines() {
        assert!(lines.any(|one| like(line, one)), "'{line}' is not in\n{shown}");
    }
}

/// Packs the parts of the tarball that a start needs. The tests of packages check the real one.
const PACK: &str = "mkdir release && cp -r \"$0/bin\" \"$0/conf\" release && \
                    ln -s \"$1\" release/bin/quorate && tar -czf quorate-0.tar.gz release";

/// The last parts of the addresses of the README's machines.
const MACHINES: [&str; 4] = ["11", "12", "13", "20"];

/// Returns the password that the founding in a folder of [`deploy`] has generated.
fn password(dir: &Path) -> String {
    let read = fs::read_to_string(dir.join("11/meta/secrets/root.password"));
    read.unwrap_or_default().trim().to_owned()
}

/// Types the deployment, with a folder in `dir` for each machine. `bash` returns the shell of the
/// machine at a position, and `adapt` changes a step for it. Returns all output.
fn deploy(
    dir: &Path,
    bash: impl Fn(usize) -> Command,
    adapt: impl Fn(&str, &str) -> String,
) -> String {
    let shell = |at: usize, script: &str| {
        let mut bash = bash(at);
        bash.args(["-euo", "pipefail", "-c", script]).arg(xtask::workspace()).arg(binary());
        // Other tests share the processors, so elections need longer timeouts.
        bash.env("QUORATE_ELECTION_PROFILE", "wan").env("no_proxy", "*");
        let ended = Ended::of(bash.current_dir(dir.join(MACHINES[at])));
        ended.err.clone() + &ended.expect(0, &[])
    };
    for folder in MACHINES.into_iter().chain(["share"]) {
        fs::create_dir(dir.join(folder)).expect("a test may create folders");
    }
    shell(0, PACK);

    let mut printed = String::new();
    for step in commands(&sections(&["Deploy"])).flat_map(|(text, _)| text.split("\n\n")) {
        let place = step.lines().next().unwrap_or_default();
        for (at, machine) in MACHINES.into_iter().enumerate() {
            if !place.contains(&format!("{NETWORK}{machine}")) {
                continue;
            }
            let script = step
                .replace("scp ", "cp -P ")
                .replace("10.1.3.11:/opt/quorate", "../11")
                .replace(" -p ", " -pPASSWORD ")
                .replace("PASSWORD", &password(dir))
                .replace("/mnt/lake", &dir.join("share").to_string_lossy())
                .replace("python -c", "\"$LAKE/bin/python\" -c");
            let lake = if script.contains("$LAKE") { set_up("lake") } else { PathBuf::new() };
            printed +=
                &shell(at, &format!("LAKE='{}'\n{}", lake.display(), adapt(machine, &script)));
        }
    }
    printed
}

#[test]
fn three_frontends_are_deployed_as_the_readme_says() {
    let dir = crate::folder();
    // Loopback addresses stand for the machines. Tests that run at once differ in their process.
    let process = std::process::id();
    let network = format!("127.{}.{}.", 1 + process % 250, 10 + process / 250 % 240);
    let _reaper = Reaper::new(&MACHINES.map(|machine| dir.path().join(machine).join("meta")));
    let adapt = |machine: &str, script: &str| {
        let own = format!("{network}{machine}");
        let variables = format!("QUORATE_PRIORITY_NETWORKS={own}/32 QUORATE_ENDPOINTS={own}");
        format!("export {variables}\n{}", script.replace(NETWORK, &network))
    };
    let printed = deploy(dir.path(), |_| Command::new("bash"), adapt);
    for file in ["meta/secrets/root.password", "meta/secrets/ca.crt", "conf/join.secret"] {
        assert!(printed.contains(&format!("11/{file}")), "{file} is not in {printed}");
    }

    let stranger = Mariadb::at(&format!("{network}13"), 9030);
    stranger.error("SELECT 1", "1045");
    let client = stranger.login("root", &password(dir.path()));
    eventually("all three frontends are alive", || {
        (client.ok("SHOW PROC '/frontends'").column("Alive") == ["true"; 3]).then_some(())
    });
    assert!(client.ok("SHOW DATABASES FROM lake").text.contains("shop"));

    let lacks = |text: &str, places: &[&str]| {
        let mut grep = Command::new("grep");
        Ended::of(grep.args(["-r", "-e", text]).args(places).current_dir(dir.path()))
            .expect(1, &[]);
    };
    lacks(&password(dir.path()), &["11/conf", "11/log", "12/conf", "12/log"]);
    lacks("PRIVATE KEY", &["11/conf", "11/log", "12/conf", "12/log"]);
    lacks("root has no password", &["11/log", "12/log"]);
}

/// Writes all packets of a machine, also those on loopback, to a file until its input ends.
const CAPTURE: &str = "
import select, socket, sys
packets = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3))
packets.setsockopt(socket.SOL_SOCKET, 33, 64 << 20)  # SO_RCVBUFFORCE
print('listening', flush=True)
with open(sys.argv[1], 'wb') as file:
    while packets in select.select([packets, sys.stdin], [], [])[0]:
        file.write(packets.recv(1 << 17))
";

#[test]
fn the_traffic_of_the_readmes_deployment_has_no_password_token_or_row() {
    if !Namespaces::are_allowed() {
        return eprintln!("skipped: network namespaces need root and the command `ip`");
    }
    let dir = crate::folder();
    let addresses = MACHINES.map(|machine| format!("{NETWORK}{machine}"));
    let network = Namespaces::with_addresses(&addresses, env!("CARGO_BIN_EXE_proof").into());
    let network = network.expect("root can create namespaces");
    let _reaper = Reaper::new(&MACHINES.map(|machine| dir.path().join(machine).join("meta")));
    let captures = [0, 1, 2, 3].map(|at| {
        let (mut python, file) =
            (network.command(at, "python3"), dir.path().join(format!("{at}.raw")));
        python.args(["-c", CAPTURE]).arg(&file).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = python.spawn().expect("Python is installed");
        let mut output = BufReader::new(child.stdout.take().expect("it is piped")).lines();
        assert_eq!(output.next().and_then(Result::ok).as_deref(), Some("listening"));
        (child, file)
    });

    let bash = |at: usize| {
        let mut bash = network.command(at, "bash");
        bash.env(MACHINE_ID, MACHINES[at]);
        bash
    };
    let printed = deploy(dir.path(), bash, |_, script| script.to_owned());
    let join_token = printed.split(|sign: char| !sign.is_ascii_hexdigit()).find(|it| it.len() > 64);
    // A follower finds the password too, and a probe shows that the capture sees clear text.
    let script =
        "bin/quorate sql 'CREATE DATABASE lake.a_row_of_the_user' 'SHOW DATABASES FROM lake'
                  curl -sS --noproxy '*' 'http://10.1.3.11:8030/readyz?a_probe_in_clear'";
    let mut last = bash(1);
    Ended::of(last.args(["-euc", script]).current_dir(dir.path().join("12")))
        .expect(0, &["a_row_of_the_user"]);

    let mut traffic = String::new();
    for (mut child, file) in captures {
        assert!(child.wait().expect("it ends with its input").success());
        traffic += &String::from_utf8_lossy(&fs::read(file).expect("the capture was written"));
    }
    assert!(traffic.contains("a_probe_in_clear"));
    let join_secret = fs::read_to_string(dir.path().join("12/conf/join.secret")).expect("a copy");
    // The last two are the beginning of a login token, and `root:` in Base64.
    let texts = [
        "a_row_of_the_user",
        "CREATE EXTERNAL",
        "access_token",
        "PRIVATE KEY",
        "Bearer qrl_",
        "Basic cm9vdD",
    ];
    let password = password(dir.path());
    let secrets = [password.as_str(), join_secret.trim(), join_token.expect("ADD prints one")];
    for hidden in texts.into_iter().chain(secrets) {
        assert!(!traffic.contains(hidden), "the traffic has '{hidden}'");
    }
}

/// Types all blocks into one shell, whose variable `$!` they need, and compares their output.
fn follow(checkout: &Path, base_port: u16, blocks: &[Block]) {
    let mut script =
        ". target/env; exec 2>&1; trap 'jobs -p | xargs -r kill || true' EXIT\n".to_owned();
    for (text, wanted) in commands(blocks) {
        let or_else = if wanted.contains("ERROR") { " && exit 1" } else { "" };
        script += &format!("{{\n{text}}}{or_else}\necho '{NEXT_BLOCK}'\n");
    }
    let mut bash = xtask::author_shell(checkout).expect("a compiler for modules is installed");
    bash.env("QUORATE_ENDPOINTS", format!("127.0.0.1:{}", base_port + 1));
    let printed = Ended::of(bash.args(["-c", &script])).expect(0, &[]);
    for ((_, wanted), shown) in commands(blocks).zip(printed.split(NEXT_BLOCK)) {
        assert_shown(wanted, shown);
    }
}

#[test]
fn the_catalog_is_built_by_cargo_component_changed_and_swapped_as_readme_and_guide_say() {
    let (checkout, target) = (author::folder("catalog"), author::target("catalog"));
    let mut copy = Command::new("bash");
    let script =
        "git ls-files -z --cached --others --exclude-standard | xargs -0 cp --parents -t \"$0\"";
    copy.args(["-euo", "pipefail", "-c", script]).arg(&checkout).current_dir(xtask::workspace());
    Ended::of(&mut copy).expect(0, &[]);
    fs::create_dir_all(&target).expect("a test may create folders");
    symlink(target, checkout.join("target")).expect("a test may link folders");
    let base_port = free_dev_ports();
    let mut run = Command::new(checkout.join("xtask/run.sh"));
    run.arg(binary()).args(["--base-port", &base_port.to_string()]).current_dir(&checkout);
    let _cluster = SecondTerminal::start(&mut run);

    follow(&checkout, base_port, &sections(&["Build the catalog", "Swap it while clients write"]));
    follow(&checkout, base_port, &blocks(GUIDE));

    let history = Mariadb::new(base_port + 2).ok("SHOW MODULE HISTORY");
    assert_eq!(history.text.lines().skip(1).count(), 5, "{}", history.text);
}
