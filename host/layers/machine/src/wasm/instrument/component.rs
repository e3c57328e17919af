//! Lets a component import the intrinsics, and pass them to each of its core modules.

use wasm_encoder::reencode::{Error, Reencode, ReencodeComponent, component_utils};
use wasm_encoder::{
    Alias, CanonicalFunctionSection, Component, ComponentAliasSection, ComponentExportKind,
    ComponentImportSection, ComponentSectionId, ComponentTypeRef, ComponentTypeSection, ExportKind,
    InstanceSection, InstanceType, ModuleArg, ModuleSection, PrimitiveValType, RawSection,
};
use wasmparser::{CustomSectionReader, Instance, Parser};

use super::{
    ADDED_FUNCTIONS, Counters, FunctionFacts, INTRINSICS, INTRINSICS_IMPORT, ReencodeResult,
    ValidFile, core_module,
};

/// The index of the type, the instance and the core instance that are added.
const ADDED: u32 = 0;

pub(super) fn rewrite(file: &ValidFile<'_>, counters: Counters) -> ReencodeResult<Vec<u8>> {
    let mut component = importing_intrinsics();
    let mut rewriter = ComponentRewriter {
        modules: file.modules.iter(),
        counters,
        counter_casts: file.counter_casts(),
        nesting: 0,
    };
    rewriter.parse_component(&mut component, Parser::new(0), file.bytes)?;
    Ok(component.finish())
}

/// Returns the beginning of a component: the import of the intrinsics, and a core instance that
/// exports them.
fn importing_intrinsics() -> Component {
    let mut imported = InstanceType::new();
    let mut aliases = ComponentAliasSection::new();
    let mut lowered = CanonicalFunctionSection::new();
    let mut exports = Vec::new();
    for (index, intrinsic) in (0..).zip(&INTRINSICS) {
        let name = intrinsic.name;
        let parameters = intrinsic.parameters.iter().map(|name| (*name, PrimitiveValType::U64));
        let result = intrinsic.has_result.then_some(PrimitiveValType::U64.into());
        imported.ty().function().params(parameters).result(result);
        imported.export(name, ComponentTypeRef::Func(index));
        aliases.alias(Alias::InstanceExport {
            instance: ADDED,
            kind: ComponentExportKind::Func,
            name,
        });
        lowered.lower(index, []);
        exports.push((name, ExportKind::Func, index));
    }

    let mut component = Component::new();
    component
        .section(ComponentTypeSection::new().instance(&imported))
        .section(
            ComponentImportSection::new()
                .import(INTRINSICS_IMPORT, ComponentTypeRef::Instance(ADDED)),
        )
        .section(&aliases)
        .section(&lowered)
        .section(InstanceSection::new().export_items(exports));
    component
}

/// Copies a component behind the additions of [`importing_intrinsics`].
struct ComponentRewriter<'a> {
    /// The core modules that are still to come.
    modules: std::slice::Iter<'a, Vec<FunctionFacts>>,
    counters: Counters,
    counter_casts: bool,
    /// The number of inner components and types around the current item. They have indexes of their
    /// own.
    nesting: u32,
}

impl ComponentRewriter<'_> {
    fn moved(&self, index: u32, added: u32) -> u32 {
        if self.nesting == 0 { index + added } else { index }
    }

    /// Code of an inner component would get no intrinsics, and so run without fuel.
    fn refuse_inner_code(&self) -> ReencodeResult<()> {
        if self.nesting == 0 {
            Ok(())
        } else {
            Err(Error::UserError("an inner component has code"))
        }
    }
}

impl Reencode for ComponentRewriter<'_> {
    type Error = &'static str;

    fn function_index(&mut self, index: u32) -> ReencodeResult<u32> {
        Ok(self.moved(index, ADDED_FUNCTIONS))
    }
}

impl ReencodeComponent for ComponentRewriter<'_> {
    fn push_depth(&mut self) {
        self.nesting += 1;
    }

    fn pop_depth(&mut self) {
        self.nesting -= 1;
    }

    fn component_func_index(&mut self, index: u32) -> u32 {
        self.moved(index, ADDED_FUNCTIONS)
    }

    fn component_instance_index(&mut self, index: u32) -> u32 {
        self.moved(index, 1)
    }

    fn instance_index(&mut self, index: u32) -> u32 {
        self.moved(index, 1)
    }

    fn component_type_index(&mut self, index: u32) -> u32 {
        self.moved(index, 1)
    }

    fn outer_component_type_index(&mut self, steps_out: u32, index: u32) -> u32 {
        if steps_out == self.nesting { index + 1 } else { index }
    }

    fn parse_instance(
        &mut self,
        instances: &mut InstanceSection,
        instance: Instance<'_>,
    ) -> ReencodeResult<()> {
        self.refuse_inner_code()?;
        let Instance::Instantiate { module_index, args } = instance else {
            return component_utils::parse_instance(self, instances, instance);
        };
        let mut arguments = vec![(INTRINSICS_IMPORT, ModuleArg::Instance(ADDED))];
        for own in args {
            arguments.push((own.name, ModuleArg::Instance(self.instance_index(own.index))));
        }
        instances.instantiate(module_index, arguments);
        Ok(())
    }

    fn parse_component_submodule(
        &mut self,
        component: &mut Component,
        _: Parser,
        module: &[u8],
    ) -> ReencodeResult<()> {
        self.refuse_inner_code()?;
        let functions =
            self.modules.next().ok_or(Error::UserError("a module was not validated"))?;
        if functions.is_empty() {
            let id = ComponentSectionId::CoreModule.into();
            component.section(&RawSection { id, data: module });
        } else {
            let module =
                core_module::rewrite(module, functions, self.counters, self.counter_casts)?;
            component.section(&ModuleSection(&module));
        }
        Ok(())
    }

    /// The engine needs none of these sections, and nobody has validated them.
    fn parse_component_custom_section(
        &mut self,
        _: &mut Component,
        _: CustomSectionReader<'_>,
    ) -> ReencodeResult<()> {
        Ok(())
    }
}
