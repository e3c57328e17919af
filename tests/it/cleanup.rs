//! The host deletes the documents that a module has named, after the module's command.

use std::fs;

use quorate_tests::{Frontend, eventually, run_program};
use quorate_wire::{Codec, Description, Reply};

/// Returns a core module. A request is a letter and a location. The module names the location, and
/// claims `folder` for a command that `apply` refuses if the letter is `R`.
fn cleaner(folder: &str) -> Vec<u8> {
    let import = r#"(import "quorate:documents/cleanup@0.2.0" "delete-after-command"
        (func $name (param i32 i32)))"#;
    let evaluate = "(i32.store8 (i32.const 700) (i32.load8_u (local.get 5)))
        (call $name (i32.add (local.get 5) (i32.const 1)) (i32.sub (local.get 6) (i32.const 1)))
        i32.const 200";
    core_module(folder, import, evaluate)
}

/// Returns a core module with these imports and this body of `evaluate`. Its result 352 is a reply.
/// Its result 200 claims `folder` for the command at 700, which `apply` refuses if it is `R`.
pub fn core_module(folder: &str, imports: &str, evaluate: &str) -> Vec<u8> {
    core_module_with(folder, imports, evaluate, &Reply::done())
}

/// Works as [`core_module`], with another reply.
pub fn core_module_with(folder: &str, imports: &str, evaluate: &str, reply: &Reply) -> Vec<u8> {
    core_module_as(&Description::new("cleaner", "1.0.0", 1), folder, imports, evaluate, reply)
}

/// Works as [`core_module_with`], with another description.
pub fn core_module_as(
    description: &Description,
    folder: &str,
    imports: &str,
    evaluate: &str,
    reply: &Reply,
) -> Vec<u8> {
    let escaped =
        |bytes: &[u8]| bytes.iter().map(|b| format!("\\{b:02x}")).collect::<Vec<_>>().concat();
    let words = |words: &[usize]| {
        let bytes =
            words.iter().flat_map(|word| u32::try_from(*word).expect("small").to_le_bytes());
        escaped(&bytes.collect::<Vec<_>>())
    };
    let (description, reply) = (description.pack(), reply.pack());
    let data = [
        // The results of `describe`, `evaluate`, `apply` (twice) and `check`, and the claims.
        (100, words(&[1000, description.len()])),
        (200, words(&[0, 4, 600, 1, 0, 0, 0, 0, 1, 700, 1])),
        (300, words(&[0, 2000, reply.len()])),
        (352, words(&[0, 0, 2000, reply.len()])),
        (400, words(&[1, 1234, 800, 5, 800, 5])),
        (500, words(&[0, 900, 1, 0])),
        (600, words(&[3000, folder.len()])),
        (800, "HY000".to_owned()),
        (1000, escaped(&description)),
        (2000, escaped(&reply)),
        (3000, escaped(folder.as_bytes())),
    ];
    let data = data.map(|(at, bytes)| format!("(data (i32.const {at}) \"{bytes}\")")).concat();
    let apply = "(select (i32.const 400) (i32.const 300)
        (i32.eq (i32.load8_u (local.get 0)) (i32.const 0x52)))";
    let exports = [
        ("describe", "", 0, "i32.const 100"),
        ("evaluate", "i64", 8, evaluate),
        ("http-failure", "", 5, "unreachable"),
        ("apply", "", 2, apply),
        ("run-job", "", 4, "unreachable"),
        ("relation", "", 7, "i32.const 900"),
        ("scan", "", 12, "unreachable"),
        ("migrate", "", 4, "unreachable"),
        ("check", "", 3, "i32.const 500"),
    ];
    let exports = exports.map(|(name, first, count, body)| {
        let (name, rest) = (format!("quorate:machine/machine@0.1.0#{name}"), " i32".repeat(count));
        format!("(func (export \"{name}\") (param {first}{rest}) (result i32) {body})")
    });
    let exports = exports.concat();
    let text = format!(
        r#"(module
          {imports}
          (memory (export "memory") 1)
          (func (export "cabi_realloc") (param i32 i32 i32 i32) (result i32) i32.const 16384)
          {exports} {data})"#
    );
    wat::parse_str(text).expect("the text is a module")
}

#[test]
fn a_named_document_is_deleted_only_after_its_command_and_in_an_own_folder() {
    let dir = crate::folder();
    let path = |name: &str| dir.path().join(name).display().to_string();
    for folder in ["own", "free", "foreign"] {
        fs::create_dir(path(folder)).expect("a test may create folders");
    }
    let marker = r#"{"cluster":1,"generation":1,"claim":"other"}"#;
    for file in ["own/a", "own/b", "free/c", "foreign/d", "foreign/.quorate.json"] {
        fs::write(path(file), marker).expect("a test may write files");
    }
    let (core, module) = (path("core.wasm"), path("cleaner.wasm"));
    fs::write(&core, cleaner(&format!("file://{}", path("own")))).expect("a test may write files");
    run_program(["module", "pack", &core, "--out", &module]).expect(0, &[]);
    let mut frontend = Frontend::new(&dir.path().join("fe"), None, Some(&module));
    frontend.start_and_wait();
    let client = frontend.mariadb();

    client.error(&format!("Rfile://{}", path("own/a")), "ERROR 1234");
    let kept = ["free/c", "foreign/d", "own/.quorate.json"];
    for file in kept.iter().chain(&["own/b"]) {
        client.ok(&format!("Afile://{}", path(file)));
    }
    client.ok("Anowhere");
    let count = |done| frontend.metric(&format!("quorate_documents_total{{done=\"{done}\"}}"));
    eventually("one deletion has succeeded and four have failed", || {
        ((count("discarded")?, count("failed")?) == (1.0, 4.0)).then_some(())
    });
    let exists = |file: &str| dir.path().join(file).exists();
    assert!(exists("own/a") && !exists("own/b") && kept.into_iter().all(exists));
    eventually("the failure is logged", || frontend.log().contains("free/c").then_some(()));
}
