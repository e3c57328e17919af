//! Converts a core module to a component: the last step of building a module.
//!
//! A compiler for `wasm32-unknown-unknown` produces a core module. A custom section describes its
//! imports and exports in terms of the component model. For Rust, `wit-bindgen` writes this
//! section. A module in another language may lack the section. Then this crate adds the section for
//! Quorate's world `state-machine`, or for that of commit rules, whose definitions it contains.

mod foreign;

use anyhow::{Context, Result, bail, ensure};
use wit_component::{ComponentEncoder, StringEncoding};
use wit_parser::{Resolve, SourceMap};

/// The files that define the first interface of modules: names and contents.
pub const WIT: [(&str, &str); 7] = [
    ("world.wit", include_str!("../../../wit/world.wit")),
    ("machine.wit", include_str!("../../../wit/machine.wit")),
    ("store.wit", include_str!("../../../wit/store.wit")),
    ("context.wit", include_str!("../../../wit/context.wit")),
    ("accounts.wit", include_str!("../../../wit/accounts.wit")),
    ("jobs.wit", include_str!("../../../wit/jobs.wit")),
    ("types.wit", include_str!("../../../wit/types.wit")),
];

/// The names and contents of a package's files, and its world.
type Package = (&'static [(&'static str, &'static str)], &'static str);

/// The packages of the interface. A module imports only the functions that it calls.
const PACKAGES: [Package; 12] = [
    (&WIT, "state-machine"),
    (&[("cleanup.wit", include_str!("../../../wit/deps/documents/cleanup.wit"))], "imports"),
    (&[("requests.wit", include_str!("../../../wit/deps/session/requests.wit"))], "imports"),
    (&[("parts.wit", include_str!("../../../wit/deps/parts/parts.wit"))], "imports"),
    (&[("turns.wit", include_str!("../../../wit/deps/turns/turns.wit"))], "imports"),
    (&[("rules.wit", include_str!("../../../wit/deps/rules/rules.wit"))], "imports"),
    (&[("folders.wit", include_str!("../../../wit/deps/folders/folders.wit"))], "imports"),
    (&[("clock.wit", include_str!("../../../wit/deps/clock/clock.wit"))], "imports"),
    (&[("space.wit", include_str!("../../../wit/deps/space/space.wit"))], "imports"),
    (&[("watch.wit", include_str!("../../../wit/deps/watch/watch.wit"))], "imports"),
    (&[("outbox.wit", include_str!("../../../wit/deps/outbox/outbox.wit"))], "imports"),
    (&[("claims.wit", include_str!("../../../wit/deps/claims/claims.wit"))], "imports"),
];

/// The package of commit rules.
const RULE: [(&str, &str); 1] = [("rule.wit", include_str!("../../../wit/deps/rule/rule.wit"))];

/// The ids of a custom section and of the section of exports.
const CUSTOM: u8 = 0;
const EXPORTS: u8 = 7;
/// The prefix of the custom sections that describe a core module's imports and exports.
const TYPE_SECTION: &[u8] = b"component-type";
/// The first eight bytes of a core module.
const CORE: &[u8] = b"\0asm\x01\0\0\0";
/// The first eight bytes of a component.
const COMPONENT: &[u8] = b"\0asm\x0d\0\x01\0";

/// Converts a core module to a component.
///
/// # Errors
/// Fails if the bytes are not a core module, or if its imports and exports do not fit the
/// interface. The message names the first one that does not fit.
pub fn component(core: &[u8]) -> Result<Vec<u8>> {
    foreign::check(core)?;
    ensure!(!core.starts_with(COMPONENT), "the file is already a component");
    ensure!(core.starts_with(CORE), "the file is not a WebAssembly module");
    let missing = missing_worlds(core)?;
    let mut core = core.to_vec();
    for (files, world) in missing {
        let mut resolve = Resolve::default();
        let mut sources = SourceMap::default();
        for (name, text) in files.iter().copied() {
            sources.push_str(name, text);
        }
        let package = sources.parse().map_err(|(_, error)| anyhow::anyhow!("{error}"))?;
        let package =
            resolve.push_group(package).context("cannot read the interface of modules")?;
        let world = resolve.select_world(&[package], Some(world))?;
        let text = StringEncoding::UTF8;
        // The engines do not have that feature.
        let canonical_names = false;
        wit_component::embed_component_metadata(&mut core, &resolve, world, text, canonical_names)?;
    }
    ComponentEncoder::default()
        .validate(true)
        .module(&core)
        .and_then(|encoder| encoder.encode())
        .context("the imports and exports do not fit the interface of modules or rules")
}

/// Returns the packages whose worlds must be added to a module: none if it has a section that
/// describes its imports and exports. A section consists of an id, a length and its content. The
/// content of a custom section begins with its name.
fn missing_worlds(core: &[u8]) -> Result<Vec<Package>> {
    let (mut rest, mut exports) = (&core[CORE.len()..], &[][..]);
    while let Some((id, after)) = rest.split_first() {
        rest = after;
        let length = varint(&mut rest)?;
        let Some((mut content, after)) = rest.split_at_checked(length) else {
            bail!("the file is truncated")
        };
        rest = after;
        if *id == EXPORTS {
            exports = content;
        } else if *id == CUSTOM {
            let length = varint(&mut content)?;
            let name = content.get(..length).context("the file is truncated")?;
            if name.starts_with(TYPE_SECTION) {
                return Ok(Vec::new());
            }
        }
    }
    let has = |name: &[u8]| exports.windows(name.len()).any(|part| part == name);
    if !has(b"quorate:rule/judging@") {
        return Ok(PACKAGES.to_vec());
    }
    let world = if has(b"quorate:rule/panics@") { "rule-with-panics" } else { "rule" };
    Ok(vec![(&RULE[..], world)])
}

/// Reads an unsigned 32-bit LEB128 number.
fn varint(input: &mut &[u8]) -> Result<usize> {
    let mut value = 0u64;
    for shift in (0..35).step_by(7) {
        let (byte, rest) = input.split_first().context("the file is truncated")?;
        *input = rest;
        value |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return usize::try_from(value).context("a section is too long");
        }
    }
    bail!("the length of a section is not a valid number")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    /// Returns a core module with all exports of the world, which trap. `more` is added to its
    /// text.
    fn core(more: &str) -> Vec<u8> {
        let export = |name: &str, params: &str| {
            format!(
                "(func (export \"quorate:machine/machine@0.1.0#{name}\") {params} (result i32)
                   unreachable)"
            )
        };
        let exports = [
            export("describe", ""),
            export("evaluate", "(param i64 i32 i32 i32 i32 i32 i32 i32 i32)"),
            export("http-failure", "(param i32 i32 i32 i32 i32)"),
            export("apply", "(param i32 i32)"),
            export("run-job", "(param i32 i32 i32 i32)"),
            export("relation", "(param i32 i32 i32 i32 i32 i32 i32)"),
            export("scan", "(param i32 i32 i32 i32 i32 i32 i32 i32 i32 i32 i32 i32)"),
            export("migrate", "(param i32 i32 i32 i32)"),
            export("check", "(param i32 i32 i32)"),
        ]
        .join("\n");
        let text = format!(
            "(module {more} (memory (export \"memory\") 1)
               (func (export \"cabi_realloc\") (param i32 i32 i32 i32) (result i32) i32.const 8)
               {exports})"
        );
        wat::parse_str(text).unwrap()
    }

    #[test]
    fn what_is_no_core_module_is_refused() {
        let told = |bytes: &[u8]| format!("{:#}", component(bytes).unwrap_err());
        assert!(told(b"text").contains("not a WebAssembly module"));
        assert!(told(COMPONENT).contains("already"));
        let whole = core("");
        assert!(told(&whole[..whole.len() / 2]).contains("truncated"));
    }

    #[test]
    fn an_export_or_import_that_does_not_fit_is_named() {
        let empty = wat::parse_str("(module (memory (export \"memory\") 1))").unwrap();
        let error = format!("{:#}", component(&empty).unwrap_err());
        assert!(error.contains("quorate:machine/machine"), "{error}");
        let clock = "(import \"board\" \"clock\" (func (result i64)))";
        let error = format!("{:#}", component(&core(clock)).unwrap_err());
        assert!(error.contains("`board`"), "{error}");
    }

    #[test]
    fn a_build_for_another_host_is_refused_with_its_cause_and_the_way_out() {
        let importing = |module: &str| core(&format!("(import \"{module}\" \"f\" (func))"));
        let second_preview = "(component (import \"wasi:cli/exit@0.2.6\" (instance)))";
        let build = "cargo build --release --target wasm32-unknown-unknown";
        let cases = [
            (importing("wasi_snapshot_preview1"), ["wasm32-wasip1", build]),
            (importing("wasi:cli/exit@0.2.6"), ["wasm32-wasip2", build]),
            (wat::parse_str(second_preview).unwrap(), ["wasm32-wasip2", build]),
            (importing("__wbindgen_placeholder__"), ["cargo tree -i wasm-bindgen", "seed"]),
        ];
        for (file, expected) in cases {
            let error = format!("{:#}", component(&file).unwrap_err());
            assert!(expected.iter().all(|part| error.contains(part)), "{error}");
        }
    }

    #[test]
    fn a_rule_that_says_nothing_of_itself_is_of_the_world_of_rules() {
        let text = "(module (memory (export \"memory\") 1)
            (func (export \"cabi_realloc\") (param i32 i32 i32 i32) (result i32) i32.const 8)
            (func (export \"quorate:rule/judging@0.2.2#describe\") (result i32) unreachable)
            (func (export \"quorate:rule/judging@0.2.2#judge\") (param i32 i32 i32 i32)
                (result i32) unreachable))";
        let packed = component(&wat::parse_str(text).unwrap()).unwrap();
        let decoded = wit_component::decode(&packed).unwrap();
        let wit_component::DecodedWasm::Component(resolve, world) = decoded else { panic!() };
        let world = &resolve.worlds[world];
        let exports: Vec<_> = world.exports.keys().map(|key| resolve.name_world_key(key)).collect();
        assert_eq!((world.imports.len(), exports), (0, vec!["quorate:rule/judging@0.2.2".into()]));
    }

    #[test]
    fn a_module_that_says_nothing_of_itself_is_of_the_world() {
        let store = "(import \"quorate:machine/store@0.1.0\" \"put\"
             (func (param i32 i32 i32 i32)))";
        let component = component(&core(store)).unwrap();
        assert!(component.starts_with(COMPONENT));
        let (resolve, world) = match wit_component::decode(&component).unwrap() {
            wit_component::DecodedWasm::Component(resolve, world) => (resolve, world),
            other => panic!("no component: {:?}", other.package()),
        };
        let names = |items: &Vec<String>| items.join(", ");
        let imports: Vec<_> =
            resolve.worlds[world].imports.keys().map(|key| resolve.name_world_key(key)).collect();
        // The component imports only what it uses, and the types of the interface.
        assert_eq!(names(&imports), "quorate:machine/store@0.1.0, quorate:machine/types@0.1.0");
        let exports: Vec<_> =
            resolve.worlds[world].exports.keys().map(|key| resolve.name_world_key(key)).collect();
        assert!(exports.contains(&"quorate:machine/machine@0.1.0".to_owned()), "{exports:?}");
    }
}
