//! Rewrites a component so that it counts its own fuel, and from level 8 on its [`depth`].
//!
//! Both counts decide outcomes. As they are part of the code, they depend on the file alone, and
//! not on the release of the engine or on the architecture. [`function`] has the rule for fuel.
//!
//! All core modules of a component share one [`Fuel`](super::fuel::Fuel) with the host, which must
//! read it also after a trap. A component cannot export a global. So the counter lies in the data
//! of the store, and the added code reaches it by the engine's [`INTRINSICS`], which the compiler
//! turns into a plain load and store.
//!
//! The intrinsics can write anywhere in the process, so the module's own code must never reach
//! them. They take the first indexes, and each index of the file moves behind them. That is why
//! only a [`ValidFile`] is rewritten: an index that is out of range could come to name an addition.

mod component;
mod constants;
mod core_module;
mod function;

use std::collections::BTreeMap;

use wasmparser::{
    CompositeInnerType, FuncType, FuncValidator, FunctionBody, Operator, Parser, Payload,
    ValidPayload, Validator, ValidatorResources,
};

use self::constants::Constants;
use super::depth::{DepthLimit, Measures, Measuring, Weights};
use super::features;

/// The name under which a rewritten component imports the [`INTRINSICS`], and under which its core
/// modules get them. A file that uses this name itself has it twice, and does not compile.
pub(super) const INTRINSICS_IMPORT: &str = "quorate-fuel-counter";

/// A function of the engine. Its parameters and its result have 64 bits.
struct Intrinsic {
    name: &'static str,
    parameters: &'static [&'static str],
    has_result: bool,
}

const INTRINSICS: [Intrinsic; 3] = [
    Intrinsic { name: "store-data-address", parameters: &[], has_result: true },
    Intrinsic { name: "u64-native-load", parameters: &["pointer"], has_result: true },
    Intrinsic { name: "u64-native-store", parameters: &["pointer", "value"], has_result: false },
];
/// The indexes of the [`INTRINSICS`] among the functions, and their number.
const COUNTER_ADDRESS: u32 = 0;
const LOAD: u32 = 1;
const STORE: u32 = 2;
const ADDED_FUNCTIONS: u32 = INTRINSICS.len() as u32;

type ReencodeResult<T> = Result<T, wasm_encoder::reencode::Error<&'static str>>;

/// The counts that a level asks for.
#[derive(Clone, Copy)]
pub(super) struct Counters {
    /// Returns the fuel of an instruction, apart from the bytes or elements that it moves.
    pub instruction_fuel: fn(&Operator<'_>) -> u32,
    pub depth_limit: Option<DepthLimit>,
    /// True if the code gets the [charges](super::depth::Charges) of level 9.
    pub is_charged: bool,
}

/// A component that the engines' features allow, with the facts about its functions.
pub(super) struct ValidFile<'a> {
    bytes: &'a [u8],
    /// The functions of each core module.
    modules: Vec<Vec<FunctionFacts>>,
}

struct FunctionFacts {
    type_index: u32,
    /// The number of parameters and variables.
    locals: u32,
    depth: Measures,
    /// The length of each bulk instruction, if it is a known constant.
    bulk_lengths: Vec<Option<u32>>,
}

impl<'a> ValidFile<'a> {
    /// Validates a component.
    pub fn new(bytes: &'a [u8]) -> wasmtime::Result<Self> {
        let mut validator = Validator::new_with_features(features::of_engines());
        let mut modules = Vec::new();
        // The types of the current core module as the file has them.
        let mut types = Vec::new();
        let mut constant_globals = BTreeMap::new();
        for payload in Parser::new(0).parse_all(bytes) {
            let payload = payload?;
            let valid = validator.payload(&payload)?;
            match payload {
                Payload::ModuleSection { .. } => {
                    modules.push(Vec::new());
                    types.clear();
                    constant_globals.clear();
                }
                Payload::GlobalSection(globals) => {
                    // The imported globals come first.
                    let count = validator.types(0).map_or(0, |known| known.global_count());
                    for (index, global) in (count.saturating_sub(globals.count())..).zip(globals) {
                        constant_globals
                            .extend(constants::of_global(&global?).map(|it| (index, it)));
                    }
                }
                Payload::TypeSection(groups) => {
                    for group in groups {
                        types.extend(group?.into_types().map(|own| own.composite_type.inner));
                    }
                }
                _ => {}
            }

            let ValidPayload::Func(function, body) = valid else { continue };
            let type_index = function.ty;
            let (Some(CompositeInnerType::Func(own_type)), Some(functions)) =
                (types.get(type_index as usize), modules.last_mut())
            else {
                wasmtime::bail!("a function has no type, or is not inside of a component");
            };
            let validator = function.into_validator(Default::default());
            functions.push(FunctionFacts::new(
                validator,
                &body,
                type_index,
                own_type,
                &constant_globals,
            )?);
        }
        Ok(Self { bytes, modules })
    }

    /// Returns the measures of all functions.
    pub fn measures(&self) -> impl Iterator<Item = &Measures> {
        self.modules.iter().flatten().map(|function| &function.depth)
    }

    /// Returns the weights of each core module.
    pub fn weights(&self) -> Vec<Weights> {
        let of_module = |all: &Vec<FunctionFacts>| all.iter().map(|it| it.depth.weight).collect();
        self.modules.iter().map(of_module).collect()
    }

    /// Returns whether the counters of depth trap by a failed cast. Otherwise they trap by a null
    /// reference, which the file's own code cannot meet.
    pub fn counter_casts(&self) -> bool {
        self.measures().any(|function| function.can_meet_null)
    }

    /// Returns the component with counters. It imports [`INTRINSICS_IMPORT`].
    pub fn with_counters(&self, counters: Counters) -> wasmtime::Result<Vec<u8>> {
        component::rewrite(self, counters).map_err(|error| wasmtime::format_err!("{error}"))
    }
}

impl FunctionFacts {
    fn new(
        mut validator: FuncValidator<ValidatorResources>,
        body: &FunctionBody<'_>,
        type_index: u32,
        own_type: &FuncType,
        constant_globals: &BTreeMap<u32, u32>,
    ) -> wasmtime::Result<Self> {
        validator.read_locals(&mut body.get_binary_reader())?;
        let parameters = own_type.params().len() as u32;
        let mut depth = Measuring::new(parameters);
        let mut constants = Constants::new(parameters, constant_globals);

        let mut operators = body.get_operators_reader()?;
        while !operators.eof() {
            let (operator, offset) = operators.read_with_offset()?;
            let position = usize::try_from(offset - body.range().start)?;
            depth.before(&validator, &operator, body.as_bytes()[position], position);
            constants.follow(&validator, &operator)?;
            validator.op(offset, &operator)?;
            depth.after(&validator, &operator)?;
        }
        operators.finish()?;

        Ok(Self {
            type_index,
            locals: validator.len_locals(),
            depth: depth.finish(body)?,
            bulk_lengths: constants.bulk_lengths,
        })
    }
}

#[cfg(test)]
pub(super) mod testing;
#[cfg(test)]
mod tests;
