//! Refuses a component, before it is compiled, if it contains parts that no toolchain for modules
//! writes.
//!
//! Modules need only a part of the component model. They need neither resources nor calls of a
//! component's own exports. If a module used these wrongly, the engine would return an error that
//! looks like a failure of the engine itself, and every frontend would stop applying the log at
//! that command. So this check accepts only the parts that `wit-component` writes. All toolchains
//! for modules use it: `cargo component` and `quorate module pack` for Rust, and those for C.
//!
//! The check also limits the number of functions and the size of each. The compiler processes each
//! function as a whole, and needs many times its size in memory.

use wasmparser::{
    BinaryReaderError, CanonicalFunction, ComponentType, Encoding, FunctionBody, Parser, Payload,
    SectionLimited,
};

use super::interfaces;
use super::module::LoadError;

/// The maximum number of functions in a component.
const FUNCTIONS_MAX: u64 = 100_000;
/// The maximum length of a function, in bytes. The longest one of the catalog has 37,000.
const FUNCTION_BYTES_MAX: usize = 512 << 10;
/// The maximum number of local variables of a function.
const LOCALS_MAX: u32 = 10_000;

/// Checks a component.
///
/// # Errors
/// Fails if the file is damaged, too large to compile, or contains something that no toolchain for
/// modules writes. If it also imports forbidden interfaces, the error names these, because they are
/// the likely cause.
pub(super) fn check(component: &[u8]) -> Result<(), LoadError> {
    // The component or core module that is being read, after those around it.
    let mut open = Vec::new();
    let (mut functions, mut has_lifted) = (0, false);
    let (mut foreign, mut forbidden) = (None, Vec::new());
    for payload in Parser::new(0).parse_all(component) {
        let (is_core, is_inner) = (open.last() == Some(&Encoding::Module), open.len() > 1);
        let found = match payload.map_err(damaged)? {
            Payload::Version { encoding, .. } => {
                open.push(encoding);
                None
            }
            Payload::End(_) => {
                open.pop();
                None
            }
            Payload::CodeSectionStart { count, .. } => {
                functions += u64::from(count);
                if functions > FUNCTIONS_MAX {
                    return Err(too_large(&format!("more than {FUNCTIONS_MAX} functions")));
                }
                None
            }
            Payload::CodeSectionEntry(body) => {
                check_function(&body)?;
                None
            }
            // The engine checks the other parts of a core module.
            _ if is_core => None,
            Payload::ComponentImportSection(names) if !is_inner => {
                for import in names {
                    let name = import.map_err(damaged)?.name.name;
                    if interfaces::importable(name).is_none() {
                        forbidden.push(name.to_owned());
                    }
                }
                None
            }
            Payload::CustomSection(_)
            | Payload::ComponentImportSection(_)
            | Payload::ComponentExportSection(_)
            | Payload::ComponentAliasSection(_) => None,
            Payload::ComponentTypeSection(types) => foreign_type(types)?,
            // An inner component only gives names to the types of an exported interface.
            _ if is_inner => Some("an inner component with code"),
            Payload::ModuleSection { .. }
            | Payload::InstanceSection(_)
            | Payload::ComponentSection { .. }
            | Payload::ComponentInstanceSection(_) => None,
            Payload::ComponentCanonicalSection(functions) => {
                foreign_function(functions, &mut has_lifted)?
            }
            _ => Some("a section of a kind that modules do not have"),
        };
        foreign = foreign.or(found);
    }
    match foreign {
        None => Ok(()),
        Some(part) if forbidden.is_empty() => Err(LoadError::Invalid(format!(
            "it contains {part}, which no toolchain for modules writes"
        ))),
        Some(_) => Err(LoadError::Forbidden(forbidden)),
    }
}

/// Returns the names of a component's own imports and exports, as far as the file can be read.
pub(super) fn names(component: &[u8]) -> (Vec<&str>, Vec<&str>) {
    let (mut imports, mut exports, mut depth) = (Vec::new(), Vec::new(), 0_u32);
    for payload in Parser::new(0).parse_all(component).map_while(Result::ok) {
        match payload {
            Payload::Version { .. } => depth += 1,
            Payload::End(_) => depth -= 1,
            Payload::ComponentImportSection(all) if depth == 1 => {
                imports.extend(all.into_iter().map_while(Result::ok).map(|one| one.name.name));
            }
            Payload::ComponentExportSection(all) if depth == 1 => {
                exports.extend(all.into_iter().map_while(Result::ok).map(|one| one.name.name));
            }
            _ => {}
        }
    }
    (imports, exports)
}

/// Returns whether a file is meant as a commit rule: it exports their interface, and not that of
/// modules.
pub(super) fn is_rule(component: &[u8]) -> bool {
    let (_, exports) = names(component);
    let has = |start: &str| exports.iter().any(|name| name.starts_with(start));
    has("quorate:rule/judging@") && !has("quorate:machine/machine@")
}

/// Returns whether a file is a component that imports the interface `rules`.
pub fn imports_rules(component: &[u8]) -> bool {
    names(component).0.iter().any(|name| name.starts_with("quorate:rules/rules@"))
}

/// Describes the first type that no toolchain for modules writes, if the section has one.
fn foreign_type(
    types: SectionLimited<'_, ComponentType<'_>>,
) -> Result<Option<&'static str>, LoadError> {
    for defined in types {
        if matches!(defined.map_err(damaged)?, ComponentType::Resource { .. }) {
            return Ok(Some("a resource"));
        }
    }
    Ok(None)
}

/// Describes the first function that no toolchain for modules writes, if the section has one.
/// `has_lifted` tells whether an earlier function was lifted, that is, made an export.
fn foreign_function(
    functions: SectionLimited<'_, CanonicalFunction>,
    has_lifted: &mut bool,
) -> Result<Option<&'static str>, LoadError> {
    for function in functions {
        match function.map_err(damaged)? {
            CanonicalFunction::Lift { .. } => *has_lifted = true,
            // All functions before the first lifted one are imported.
            CanonicalFunction::Lower { .. } if !*has_lifted => {}
            CanonicalFunction::Lower { .. } => return Ok(Some("a call of its own exports")),
            _ => return Ok(Some("a built-in function of the component model")),
        }
    }
    Ok(None)
}

fn check_function(body: &FunctionBody<'_>) -> Result<(), LoadError> {
    if body.as_bytes().len() > FUNCTION_BYTES_MAX {
        return Err(too_large(&format!("a function with more than {FUNCTION_BYTES_MAX} bytes")));
    }
    let mut locals = 0;
    for local in body.get_locals_reader().map_err(damaged)? {
        // The reader fails before the sum overflows.
        locals += local.map_err(damaged)?.0;
    }
    if locals > LOCALS_MAX {
        return Err(too_large(&format!("a function with more than {LOCALS_MAX} local variables")));
    }
    Ok(())
}

fn damaged(error: BinaryReaderError) -> LoadError {
    LoadError::Invalid(error.to_string())
}

fn too_large(part: &str) -> LoadError {
    LoadError::Invalid(format!("it contains {part}, which needs too much memory to compile"))
}
