//! Describes the types to the host: their shapes for clients, and their nodes for the layout.

use quorate_guest::api::{Field, Shape, TypeKind};
use quorate_guest::layout::{Kind, Node, NodeId, Nodes, Part, TypeIdentity};
use quorate_guest::service::{Types, field};

use super::{Described, Member, Type};

impl Described {
    /// Returns the form in JSON. The SDK has checked that no two types have one name.
    pub fn shape(self, types: &mut Types) -> Shape {
        match self.kind() {
            Type::Nothing => Shape::Nothing,
            Type::Array { .. } => (Type::Bytes.leaf().shape)(types),
            Type::Optional { of } => Shape::Optional(self.at(*of).shape(types).into()),
            Type::List { of } => Shape::List(self.at(*of).shape(types).into()),
            Type::Map { of } => Shape::Map(self.at(*of).shape(types).into()),
            Type::Named { of, .. } => self.at(*of).shape(types),
            Type::Struct { name, doc, .. } => {
                types.define_at(name, name, doc, |types| TypeKind::Struct(self.field_shapes(types)))
            }
            Type::Enum { name, doc, variants, is_choice } => {
                types.define_at(name, name, doc, |types| {
                    let names = variants.iter().map(|variant| variant.name.clone());
                    if *is_choice {
                        return TypeKind::Choice(names.collect());
                    }
                    let fields = variants.iter().map(|it| self.at(it.of).field_shapes(types));
                    TypeKind::Variants(names.zip(fields).collect())
                })
            }
            other => (other.leaf().shape)(types),
        }
    }

    pub fn field_shapes(self, types: &mut Types) -> Vec<Field> {
        let described = |it: &Member| field(&it.name, &it.doc, self.at(it.of).shape(types));
        self.fields().iter().map(described).collect()
    }

    /// Adds the node of a stored value to a layout.
    pub fn node(self, nodes: &mut Nodes) -> NodeId {
        let identity = TypeIdentity::Described(self.position);
        let node = match self.kind() {
            Type::Nothing => Node::sequence([]),
            Type::Array { bytes } => Node::Array { bytes: *bytes },
            Type::Optional { of } => Node::Optional(self.at(*of).node(nodes)),
            Type::List { of } => Node::List(self.at(*of).node(nodes)),
            Type::Map { of } => {
                Node::Map { key: (Type::Text.leaf().node)(nodes), value: self.at(*of).node(nodes) }
            }
            Type::Named { name, of } => {
                Node::Named { name: name.clone(), inner: self.at(*of).node(nodes) }
            }
            Type::Struct { .. } => return nodes.define_as(identity, |it| self.fields_node(it)),
            Type::Enum { variants, .. } => {
                return nodes.define_as(identity, |nodes| {
                    let parts = variants.iter().map(|variant| {
                        let body = self.at(variant.of).fields_node(nodes);
                        Part::new(&variant.name, &variant.stored, nodes.add(body))
                    });
                    Node::Compound { kind: Kind::Variants, parts: parts.collect() }
                });
            }
            other => return (other.leaf().node)(nodes),
        };
        nodes.add(node)
    }

    fn fields_node(self, nodes: &mut Nodes) -> Node {
        let part = |it: &Member| Part::new(&it.name, &it.stored, self.at(it.of).node(nodes));
        Node::Compound { kind: Kind::Fields, parts: self.fields().iter().map(part).collect() }
    }
}
