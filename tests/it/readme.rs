//! Types the sections of the README that deploy a cluster, build the catalog and swap it, and the
//! guide that changes the catalog. `tests/wheel/test_pages.py` types the other sections.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

use quorate_tests::daemon::Reaper;
use quorate_tests::guide::{Block, SecondTerminal, blocks, like};
use quorate_tests::{Ended, Mariadb, author, binary, eventually, free_dev_ports};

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

#[test]
fn three_frontends_are_deployed_as_the_readme_says() {
    let dir = crate::folder();
    // Loopback addresses stand for the machines. Tests that run at once differ in their process.
    let process = std::process::id();
    let network = format!("127.{}.{}.", 1 + process % 250, 10 + process / 250 % 240);
    let machines = ["11", "12", "13", "20"];
    let _reaper = Reaper::new(&machines.map(|machine| dir.path().join(machine).join("meta")));
    let shell = |machine: &str, script: &str| {
        let mut bash = Command::new("bash");
        bash.args(["-euo", "pipefail", "-c", script]).arg(xtask::workspace()).arg(binary());
        // Other tests share the processors, so elections need longer timeouts.
        bash.env("QUORATE_ELECTION_PROFILE", "wan").env("no_proxy", "*");
        Ended::of(bash.current_dir(dir.path().join(machine))).expect(0, &[])
    };
    for machine in machines {
        fs::create_dir(dir.path().join(machine)).expect("a test may create folders");
        shell(machine, PACK);
    }
    let share = dir.path().join("share");
    fs::create_dir(&share).expect("a test may create folders");

    let mut token = String::new();
    for step in commands(&sections(&["Deploy"])).flat_map(|(text, _)| text.split("\n\n")) {
        let place = step.lines().next().unwrap_or_default();
        for machine in machines.iter().filter(|it| place.contains(&format!("{NETWORK}{it}"))) {
            let own = format!("{network}{machine}");
            let script = step
                .replace("priority_networks=10.1.3.0/24", &format!("priority_networks={own}/32"))
                .replace(NETWORK, &network)
                .replace("-h 127.0.0.1", &format!("-h {own}"))
                .replace(" -p ", " -pPASSWORD ")
                .replace("'TOKEN'", &token)
                .replace("/mnt/lake", &share.to_string_lossy())
                .replace("python -c", "\"$(\"$0/xtask/setup.sh\" lake)/bin/python\" -c");
            let printed = shell(machine, &script);
            let mut table = printed.lines().skip_while(|line| !line.contains("JoinToken"));
            let titles = table.next().unwrap_or_default().split('\t');
            let cells = titles.zip(table.next().unwrap_or_default().split('\t'));
            token.extend(cells.filter(|(title, _)| *title == "JoinToken").map(|(_, cell)| cell));
        }
    }
    let stranger = Mariadb::at(&format!("{network}13"), 9030);
    stranger.error("SELECT 1", "1045");
    let client = stranger.login("root", "PASSWORD");
    eventually("all three frontends are alive", || {
        (client.ok("SHOW PROC '/frontends'").column("Alive") == ["true"; 3]).then_some(())
    });
    assert!(client.ok("SHOW DATABASES FROM lake").text.contains("shop"));
    assert!(!shell("11", "cat log/fe.log").contains("root has no password"));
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
