//! Gives a core module the imports, types and global that its counting functions need.
//!
//! The intrinsics come before the module's own functions. All other additions come last, where they
//! change no index.

use wasm_encoder::reencode::{Error, Reencode, utils};
use wasm_encoder::{
    BlockType, CodeSection, ConstExpr, EntityType, GlobalSection, GlobalType, ImportSection,
    Module, SectionId, TypeSection, ValType,
};
use wasmparser::{
    CompositeInnerType, CustomSectionReader, FunctionBody, GlobalSectionReader,
    ImportSectionReader, KnownCustom, MemArg, MemoryType, Parser, TypeSectionReader,
};

use super::function::{CountedFunction, Surroundings};
use super::{
    ADDED_FUNCTIONS, Counters, FunctionFacts, INTRINSICS, INTRINSICS_IMPORT, ReencodeResult,
};

const PAGE_BYTES: u64 = 64 << 10;
/// The most pages of a memory that declares no maximum.
const PAGES_MAX: u64 = 1 << 16;

/// Returns a module with counters. It must have functions, and so a section of types.
pub(super) fn rewrite(
    bytes: &[u8],
    functions: &[FunctionFacts],
    counters: Counters,
    counter_casts: bool,
) -> ReencodeResult<Module> {
    let mut rewriter = ModuleRewriter {
        functions: functions.iter(),
        surroundings: Surroundings { counters, counter_casts, depth_global: 0 },
        result_types: Vec::new(),
        has_depth_global: false,
        memory_bytes_max: 0,
        leaves_memory: false,
    };
    let mut module = Module::new();
    rewriter.parse_core_module(&mut module, Parser::new(0), bytes)?;
    Ok(module)
}

struct ModuleRewriter<'a> {
    /// The functions that are still to come.
    functions: std::slice::Iter<'a, FunctionFacts>,
    surroundings: Surroundings,
    /// For each of the module's own types, the type of a block with the same results.
    result_types: Vec<BlockType>,
    has_depth_global: bool,
    memory_bytes_max: u64,
    /// True if the offset of the current instruction lies beyond that size.
    leaves_memory: bool,
}

impl ModuleRewriter<'_> {
    fn import_intrinsics(&self, imports: &mut ImportSection) {
        let first_type = self.result_types.len() as u32;
        for (type_index, intrinsic) in (first_type..).zip(&INTRINSICS) {
            imports.import(INTRINSICS_IMPORT, intrinsic.name, EntityType::Function(type_index));
        }
    }

    fn add_depth_global(&mut self, globals: &mut GlobalSection) {
        let counter = GlobalType { val_type: ValType::I64, mutable: true, shared: false };
        globals.global(counter, &ConstExpr::i64_const(0));
        self.has_depth_global = true;
    }
}

impl Reencode for ModuleRewriter<'_> {
    type Error = &'static str;

    fn function_index(&mut self, index: u32) -> ReencodeResult<u32> {
        // Nobody has validated the indexes in the section of names.
        index.checked_add(ADDED_FUNCTIONS).ok_or(Error::UserError("a function does not exist"))
    }

    /// Is called for each global that the module imports or defines.
    fn global_type(&mut self, global: wasmparser::GlobalType) -> ReencodeResult<GlobalType> {
        self.surroundings.depth_global += 1;
        utils::global_type(self, global)
    }

    /// Is called for the one memory that the module imports or defines.
    fn memory_type(&mut self, memory: MemoryType) -> ReencodeResult<wasm_encoder::MemoryType> {
        self.memory_bytes_max = memory.maximum.unwrap_or(PAGES_MAX) * PAGE_BYTES;
        Ok(utils::memory_type(self, memory))
    }

    /// Is called for each instruction that loads or stores.
    fn mem_arg(&mut self, access: MemArg) -> ReencodeResult<wasm_encoder::MemArg> {
        let access_bytes = 1 << access.max_align;
        self.leaves_memory = access.offset + access_bytes > self.memory_bytes_max;
        utils::mem_arg(self, access)
    }

    fn parse_type_section(
        &mut self,
        types: &mut TypeSection,
        section: TypeSectionReader<'_>,
    ) -> ReencodeResult<()> {
        let mut all_results = Vec::new();
        for group in section.clone() {
            for own in group?.into_types() {
                all_results.push(match own.composite_type.inner {
                    CompositeInnerType::Func(own) => self.val_types(own.results().to_vec())?,
                    _ => Vec::new(),
                });
            }
        }
        utils::parse_type_section(self, types, section)?;

        for intrinsic in &INTRINSICS {
            let parameters = intrinsic.parameters.iter().map(|_| ValType::I64);
            types.ty().function(parameters, intrinsic.has_result.then_some(ValType::I64));
        }
        let mut next_type = all_results.len() as u32 + ADDED_FUNCTIONS;
        for results in all_results {
            self.result_types.push(match results[..] {
                [] => BlockType::Empty,
                [result] => BlockType::Result(result),
                _ => {
                    types.ty().function([], results);
                    next_type += 1;
                    BlockType::FunctionType(next_type - 1)
                }
            });
        }
        Ok(())
    }

    fn parse_import_section(
        &mut self,
        imports: &mut ImportSection,
        section: ImportSectionReader<'_>,
    ) -> ReencodeResult<()> {
        self.import_intrinsics(imports);
        utils::parse_import_section(self, imports, section)
    }

    fn parse_global_section(
        &mut self,
        globals: &mut GlobalSection,
        section: GlobalSectionReader<'_>,
    ) -> ReencodeResult<()> {
        utils::parse_global_section(self, globals, section)?;
        self.add_depth_global(globals);
        Ok(())
    }

    /// Adds the sections of imports and globals, if the module lacks them.
    fn intersperse_section_hook(
        &mut self,
        module: &mut Module,
        previous: Option<SectionId>,
        next: Option<SectionId>,
    ) -> ReencodeResult<()> {
        use SectionId::{Code, DataCount, Element, Export, Import, Start, Type};
        if previous == Some(Type) && next != Some(Import) {
            let mut imports = ImportSection::new();
            self.import_intrinsics(&mut imports);
            module.section(&imports);
        }
        if !self.has_depth_global
            && matches!(next, Some(Export | Start | Element | DataCount | Code))
        {
            let mut globals = GlobalSection::new();
            self.add_depth_global(&mut globals);
            module.section(&globals);
        }
        Ok(())
    }

    fn parse_function_body(
        &mut self,
        code: &mut CodeSection,
        body: FunctionBody<'_>,
    ) -> ReencodeResult<()> {
        let facts =
            self.functions.next().ok_or(Error::UserError("a function was not validated"))?;
        let mut locals = Vec::new();
        for group in body.get_locals_reader()? {
            let (count, local_type) = group?;
            locals.push((count, self.val_type(local_type)?));
        }

        let results = self.result_types[facts.type_index as usize];
        let mut function = CountedFunction::begin(self.surroundings, facts, locals, results);
        for operator in body.get_operators_reader()? {
            let operator = operator?;
            let instruction = self.instruction(operator.clone())?;
            function.push(&operator, &instruction, std::mem::take(&mut self.leaves_memory));
        }
        code.function(&function.finish());
        Ok(())
    }

    /// Keeps only the names, for backtraces. A file is valid also if they are damaged.
    fn parse_custom_section(
        &mut self,
        module: &mut Module,
        section: CustomSectionReader<'_>,
    ) -> ReencodeResult<()> {
        if let KnownCustom::Name(names) = section.as_known()
            && let Ok(names) = self.custom_name_section(names)
        {
            module.section(&names);
        }
        Ok(())
    }
}
