//! Lists the imports and the interface of a component without running it.

use wasmtime::component::Component;

use super::call_error::Fault;
use super::module::{LoadError, check_preamble};
use super::{Runtime, features, interfaces, structure};
use crate::types::ModuleDigest;

/// The name of the interface of modules, without its version.
const MACHINE: &str = "quorate:machine/machine@";
/// The same for commit rules.
const JUDGING: &str = "quorate:rule/judging@";

/// An import of a component.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Import {
    /// The interface, followed by the function if the interface is an allowed one.
    pub name: String,
    /// True if a module may use this import.
    pub allowed: bool,
}

/// The imports and the exported interface of a component.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Inspection {
    /// All imports.
    pub imports: Vec<Import>,
    /// The version of the interface of modules or rules that it exports, or `None` if it exports
    /// none.
    pub interface: Option<String>,
}

impl Runtime {
    /// Makes the checks of a module's file that need no compilation.
    ///
    /// # Errors
    /// Fails if the file is too large, is no component, has an import of another host, such as
    /// WASI, or uses a feature that is not allowed.
    pub fn check_form(bytes: &[u8]) -> Result<(), LoadError> {
        check_preamble(bytes)?;
        let imports = structure::names(bytes).0.into_iter();
        let foreign = imports.filter(|name| !name.starts_with(interfaces::NAMESPACE));
        let foreign: Vec<_> = foreign.map(str::to_owned).collect();
        if !foreign.is_empty() {
            return Err(LoadError::Forbidden(foreign));
        }
        features::check(bytes)?;
        structure::check(bytes)
    }

    /// Checks that a file that is not installed yet uses only allowed features.
    pub(crate) fn check_features(&self, bytes: &[u8]) -> Result<(), LoadError> {
        if self.natives.contains_key(&ModuleDigest::of(bytes)) {
            return Ok(());
        }
        check_preamble(bytes)?;
        features::check(bytes)
    }

    /// Reads a component's imports and exports, even if the component could not be loaded as a
    /// module.
    ///
    /// # Errors
    /// Fails if the file is not a valid component.
    pub fn inspect(&self, bytes: &[u8]) -> Result<Inspection, LoadError> {
        check_preamble(bytes)?;
        features::check(bytes)?;
        let engines = self.engines.get(&Self::rules_since(self.levels.newest));
        let engines = engines.ok_or_else(|| Fault("this runtime has no engine".to_owned()))?;
        let engine = &engines.apply.target.engine;
        let component = Component::new(engine, bytes)
            .map_err(|error| LoadError::Invalid(format!("{error:#}")))?;
        let imports = interfaces::imported(&component).into_iter();
        let types = component.component_type();
        let mut exports = types.exports(engine);
        let is_rule = structure::is_rule(bytes);
        let start = if is_rule { JUDGING } else { MACHINE };
        let interface = exports.find_map(|(name, _)| name.strip_prefix(start).map(str::to_owned));
        Ok(Inspection {
            imports: imports
                .map(|item| Import { name: item.name, allowed: item.is_known && !is_rule })
                .collect(),
            interface,
        })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::super::testing::{guest, runtime};
    use super::*;

    #[test]
    fn what_is_no_component_cannot_be_inspected() {
        let error = runtime().inspect(b"text").unwrap_err();
        assert!(matches!(error, LoadError::NotComponent(_)), "{error}");
        let error = runtime().inspect(b"\0asm\x0d\0\x01\0rest").unwrap_err();
        assert!(matches!(error, LoadError::Invalid(_)), "{error}");
    }

    #[test]
    fn a_component_that_is_no_module_tells_its_imports() {
        let text = "(component
            (import \"wasi:clocks/wall-clock@0.2.0\" (instance
              (export \"now\" (func (result u64)))))
            (import \"quorate:machine/store@0.1.0\" (instance
              (export \"steal\" (func)))))";
        let found = runtime().inspect(&wat::parse_str(text).unwrap()).unwrap();
        let import = |name: &str| Import { name: name.into(), allowed: false };
        let imports =
            [import("wasi:clocks/wall-clock@0.2.0"), import("quorate:machine/store@0.1.0#steal")];
        assert_eq!((&found.imports[..], found.interface), (&imports[..], None));
    }

    #[test]
    fn an_import_of_wasi_is_found_without_a_compilation() {
        let wasi = "wasi:clocks/wall-clock@0.2.0";
        let bytes = wat::parse_str(format!("(component (import \"{wasi}\" (instance)))")).unwrap();
        assert_eq!(Runtime::check_form(&bytes), Err(LoadError::Forbidden(vec![wasi.to_owned()])));
        assert_eq!(Runtime::check_form(&guest()), Ok(()));
    }

    #[test]
    fn a_module_tells_its_interface_and_functions() {
        let found = runtime().inspect(&guest()).unwrap();
        assert_eq!(found.interface.as_deref(), Some("0.1.0"));
        assert!(found.imports.iter().all(|import| import.allowed), "{:?}", found.imports);
        assert!(found.imports.iter().any(|i| i.name == "quorate:machine/store@0.1.0#get"));
    }
}
