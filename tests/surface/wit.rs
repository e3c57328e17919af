//! Lists the interfaces between host and module.

use std::path::Path;

use wit_parser::{Function, Resolve, Type, TypeDefKind};

use crate::Lines;
use crate::source::only;

pub fn list(folder: &Path) -> Lines {
    let mut resolve = Resolve::default();
    resolve.push_dir(folder).expect("the interfaces are valid");
    let (wit, mut lines) = (Wit(&resolve), Lines::new());
    for (id, interface) in resolve.interfaces.iter() {
        let Some(own) = resolve.id_of(id) else { continue };
        for (name, id) in &interface.types {
            lines.insert(format!("wit {own} type {name} = {}", wit.kind(&resolve.types[*id].kind)));
        }
        for (name, function) in &interface.functions {
            lines.insert(format!("wit {own} func {name}{}", wit.signature(function)));
        }
        let members = interface.types.keys().chain(interface.functions.keys());
        lines.insert(format!("wit {own} has {}", only(members.cloned())));
    }
    for (_, world) in resolve.worlds.iter() {
        let own = resolve.id_of_name(world.package.expect("a world has a package"), &world.name);
        for import in world.imports.keys() {
            lines.insert(format!("wit {own} imports {}", resolve.name_world_key(import)));
        }
        let exports = world.exports.keys().map(|export| resolve.name_world_key(export));
        lines.insert(format!("wit {own} exports {}", only(exports)));
    }
    lines
}

/// Prints types as WIT does.
struct Wit<'a>(&'a Resolve);

fn joined(parts: impl Iterator<Item = String>) -> String {
    parts.collect::<Vec<_>>().join(", ")
}

impl Wit<'_> {
    fn signature(&self, function: &Function) -> String {
        let parameters = function.params.iter().map(|it| self.member(&it.name, Some(it.ty)));
        format!("({}) -> {}", joined(parameters), self.name(function.result))
    }

    fn member(&self, name: &str, of: Option<Type>) -> String {
        if of.is_some() { format!("{name}: {}", self.name(of)) } else { name.to_owned() }
    }

    fn name(&self, of: Option<Type>) -> String {
        match of {
            None => "_".to_owned(),
            Some(Type::Id(id)) => {
                let defined = &self.0.types[id];
                defined.name.clone().unwrap_or_else(|| self.kind(&defined.kind))
            }
            Some(primitive) => format!("{primitive:?}").to_lowercase(),
        }
    }

    fn kind(&self, kind: &TypeDefKind) -> String {
        match kind {
            TypeDefKind::Record(record) => {
                let fields = record.fields.iter().map(|it| self.member(&it.name, Some(it.ty)));
                format!("record {{{}}}", joined(fields))
            }
            TypeDefKind::Variant(variant) => {
                let cases = variant.cases.iter().map(|it| self.member(&it.name, it.ty));
                format!("variant {{{}}}", joined(cases))
            }
            TypeDefKind::Enum(choice) => {
                format!("enum {{{}}}", joined(choice.cases.iter().map(|it| it.name.clone())))
            }
            TypeDefKind::Flags(flags) => {
                format!("flags {{{}}}", joined(flags.flags.iter().map(|it| it.name.clone())))
            }
            TypeDefKind::Tuple(tuple) => {
                format!("tuple<{}>", joined(tuple.types.iter().map(|it| self.name(Some(*it)))))
            }
            TypeDefKind::Result(result) => {
                format!("result<{}, {}>", self.name(result.ok), self.name(result.err))
            }
            TypeDefKind::Option(inner) => format!("option<{}>", self.name(Some(*inner))),
            TypeDefKind::List(inner) => format!("list<{}>", self.name(Some(*inner))),
            TypeDefKind::Type(other) => self.name(Some(*other)),
            TypeDefKind::Resource => "resource".to_owned(),
            TypeDefKind::Handle(wit_parser::Handle::Own(id)) => self.name(Some(Type::Id(*id))),
            TypeDefKind::Handle(wit_parser::Handle::Borrow(id)) => {
                format!("borrow<{}>", self.name(Some(Type::Id(*id))))
            }
            other => panic!("the list has no form for {other:?} yet; add one here"),
        }
    }
}
