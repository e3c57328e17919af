//! `quorate module new` and `quorate module inspect`, as a new user runs them.

use std::path::Path;
use std::process::Command;

use quorate_tests::files::files;
use quorate_tests::{Cluster, Ended, author, binary, modules};

fn module(arguments: &[&str], folder: &Path) -> Ended {
    Ended::of(Command::new(binary()).arg("module").args(arguments).current_dir(folder))
}

fn json(file: &str) -> (Option<i32>, serde_json::Value) {
    let ended = module(&["inspect", "--json", file], Path::new("/"));
    (ended.code, serde_json::from_str(&ended.out).expect("it prints one JSON object"))
}

#[test]
fn a_name_or_a_folder_that_cannot_be_used_is_refused_with_nothing_written() {
    let dir = crate::folder();
    for name in ["Tasks", "../tasks", "fn", "std"] {
        module(&["new", name], dir.path()).expect(2, &["cannot name a module"]);
    }
    std::fs::create_dir(dir.path().join("tasks")).expect("a test may create folders");
    std::fs::write(dir.path().join("tasks/mine"), "mine").expect("a test may write files");
    module(&["new", "tasks"], dir.path()).expect(2, &["exists already"]);
    assert_eq!(files(&dir.path().join("tasks"), "").len(), 1);
}

#[test]
fn the_web_template_is_refused_unless_it_is_for_a_module_in_typescript() {
    let dir = crate::folder();
    for flags in [&[][..], &["--language", "rust"], &["--rule"], &["--rule", "--language", "js"]] {
        let words = [&["new", "shop", "--template", "web"][..], flags].concat();
        module(&words, dir.path()).expect(2, &["choose --language ts without --rule"]);
    }
    assert!(!dir.path().join("shop").exists());
}

/// The template pins the versions of this workspace. So a new module builds offline here, and the
/// tests of a release cover the versions that it recommends.
#[test]
fn the_lock_file_of_a_new_module_has_the_versions_of_this_workspace() {
    let packages = |lock: &str| {
        let packages = lock.split("[[package]]\n").skip(1);
        let keys = packages.map(|package| {
            let line = |key: &str| {
                let line = package.lines().find(|line| line.starts_with(key));
                line.unwrap_or_default().to_owned()
            };
            [line("name = "), line("version = "), line("checksum = ")]
        });
        keys.collect::<Vec<_>>()
    };
    let ours = packages(include_str!("../../Cargo.lock"));
    let template = packages(include_str!("../../guest-sdk/template/Cargo.lock"));
    let rule = packages(include_str!("../../guest-sdk/rule-template/Cargo.lock"));
    assert!(template.len() > 3 && rule.len() > 3);
    for package in
        template.iter().chain(&rule).filter(|package| !package[0].contains("\"my-module\""))
    {
        assert!(
            ours.contains(package),
            "{package:?} is not in Cargo.lock: make the template's anew, in a new module's folder, \
             by `cp` of the workspace's lock file and `cargo metadata --offline`"
        );
    }
}

#[test]
fn a_new_module_builds_with_cargo_component_and_stores_a_value_on_a_cluster() {
    let folder = author::folder("new").join("here");
    let path = folder.to_str().expect("the path is text");
    module(&["new", "zebra-7", "--path", path], Path::new("/")).expect(0, &[]);
    let built = xtask::build_with_cargo_component(&folder, "zebra_7", &author::target("new"));
    let built = built.expect("the module builds as its lock file says").display().to_string();
    let (code, report) = json(&built);
    assert_eq!(code, Some(0), "{report}");
    assert_eq!(report["name"], "zebra-7");

    let cluster = Cluster::start_with(1, Some(&built));
    let client = cluster.frontends[0].mariadb();
    client.ok("CALL put('greeting', 'hello, world')");
    assert_eq!(client.ok("CALL get('greeting')").column("text"), ["hello, world"]);
    assert_eq!(client.ok("SELECT name FROM zebra_7.entries").rows(), [["greeting"]]);
}

#[test]
fn a_file_that_an_installation_would_refuse_is_told_apart_and_ends_with_1() {
    let dir = crate::folder();
    let file = dir.path().join("m.wasm");
    let path = file.to_str().expect("temporary paths are text");
    let whole = std::fs::read(modules::KV).expect("the module was built");
    let clock = wat::parse_str(
        "(component (import \"wasi:clocks/wall-clock@0.2.0\" (instance
           (export \"now\" (func (result u64))))))",
    )
    .expect("the text is a valid component");
    let cases: [(&[u8], &str); 5] = [
        (b"text", "not begin with the bytes of a WebAssembly file"),
        (&whole[..whole.len() / 2], "invalid component"),
        (b"\0asm\x01\0\0\0", "quorate module pack"),
        (&clock, "forbidden import: wasi:clocks/wall-clock@0.2.0"),
        (&clock, "`cargo build --release --target wasm32-unknown-unknown`"),
    ];
    for (content, expected) in cases {
        std::fs::write(&file, content).expect("a test may write files");
        let (code, report) = json(path);
        let problems = report["problems"].to_string();
        assert!(code == Some(1) && problems.contains(expected), "{problems}");
        module(&["inspect", path], dir.path()).expect(1, &["would be refused", "Digest"]);
    }
    let imports = json(path).1["imports"].clone();
    assert_eq!(imports[0]["name"], "wasi:clocks/wall-clock@0.2.0");
    assert_eq!(imports[0]["allowed"], false);
    assert_eq!(module(&["inspect", "/nowhere/m.wasm"], dir.path()).code, Some(2));
}

#[test]
fn an_inspection_tells_what_a_module_is() {
    let (code, report) = json(modules::KV);
    assert_eq!(code, Some(0), "{report}");
    assert_eq!(report["name"], "kv");
    assert_eq!(report["version"], "1.0.0");
    assert_eq!(report["interface"], "0.1.0");
    assert_eq!(report["schema"], 1);
    assert_eq!(report["problems"], serde_json::json!([]));
    assert_eq!(report["limits"]["memory_bytes"], 64 << 20);
    assert_eq!(report["relations"][0]["name"], "kv.pairs");
    assert_eq!(report["relations"][0]["columns"][0]["constrainable"], true);
    assert_eq!(report["statements"][0]["syntax"], "PUT key value");
    let size = std::fs::metadata(modules::KV).expect("the module was built").len();
    assert_eq!(report["size_bytes"], size);
    let digest = xtask::sha256(Path::new(modules::KV)).expect("the module can be read");
    assert_eq!(report["digest"].as_str(), Some(digest.as_str()));
    let imports = report["imports"].as_array().expect("the imports are a list");
    assert!(imports.iter().any(|import| import["name"] == "quorate:machine/store@0.1.0#get"));
    assert!(imports.iter().all(|import| import["allowed"] == true));
    let shown = module(&["inspect", modules::KV], Path::new("/")).out;
    assert!(shown.contains("| CAS key old new") && shown.contains("kv.pairs"), "{shown}");
}
