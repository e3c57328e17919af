//! The layout of a module that declares none: one of release 0.4.0, or one that is written by hand.
//!
//! Such a module describes only the tables that clients see, in the form that clients see. The
//! layout here is the one that `#[derive(Codec)]` would give them. A review trusts it only where
//! the stored rows have that form.

use quorate_wire::api::{Field, Shape, StoredTable, TypeKind};
use quorate_wire::layout::{IndexLayout, Kind, Layout, Node, NodeId, Nodes, Part, TableLayout};
use quorate_wire::{Api, Description};

pub(super) fn layout(description: &Description, api: Option<&Api>) -> Layout {
    let none = Api::default();
    let api = api.unwrap_or(&none);
    // The first nodes are those of the named types, which can contain each other.
    let mut assumer = Assumer { api, nodes: Nodes::default() };
    assumer.nodes.all = api.types.iter().map(|named| Node::Unknown(named.name.clone())).collect();
    for (position, named) in api.types.iter().enumerate() {
        assumer.nodes.all[position] = assumer.named(&named.kind);
    }
    let tables = api.tables.iter().map(|table| assumer.table(description, table)).collect();
    let nodes = assumer.nodes.all;
    Layout { nodes, tables, migrates_by_hand: true, runs_jobs: true, ..Layout::default() }
}

struct Assumer<'a> {
    api: &'a Api,
    nodes: Nodes,
}

impl Assumer<'_> {
    fn table(&mut self, description: &Description, table: &StoredTable) -> TableLayout {
        let relation = description.relations.iter().find(|it| it.name.name == table.name);
        let names = relation.iter().flat_map(|it| &it.columns).map(|it| it.name.as_str());
        let parts = table.key.iter().map(|part| self.nodes.add(Node::Key(part.replace(' ', ""))));
        let key = Node::sequence(names.chain(std::iter::repeat("")).zip(parts));
        let mut indexes = Vec::new();
        for (tag, columns) in &table.indexes {
            let part = self.nodes.add(Node::Unknown("a column".to_owned()));
            let columns = Node::sequence(columns.iter().map(|name| (name.as_str(), part)));
            indexes.push(IndexLayout { tag: *tag, columns: self.nodes.add(columns), source: None });
        }
        TableLayout {
            name: table.name.clone(),
            first_name: table.name.clone(),
            tag: table.tag,
            key: self.nodes.add(key),
            row: self.shape(&table.row),
            indexes,
        }
    }

    fn named(&mut self, kind: &TypeKind) -> Node {
        let variants: Vec<(&String, &[Field])> = match kind {
            TypeKind::Struct(fields) => return self.fields(fields),
            TypeKind::Choice(names) => names.iter().map(|name| (name, &[][..])).collect(),
            TypeKind::Variants(all) => all.iter().map(|(name, own)| (name, &own[..])).collect(),
        };
        let part = |(name, fields): (&String, &[Field])| {
            let body = self.fields(fields);
            Part::new(name, name, self.nodes.add(body))
        };
        Node::Compound { kind: Kind::Variants, parts: variants.into_iter().map(part).collect() }
    }

    fn fields(&mut self, fields: &[Field]) -> Node {
        let part = |Field { name, shape, .. }: &Field| Part::new(name, name, self.shape(shape));
        Node::Compound { kind: Kind::Fields, parts: fields.iter().map(part).collect() }
    }

    /// The decoder of a shape limits its depth.
    fn shape(&mut self, shape: &Shape) -> NodeId {
        let node = match shape {
            Shape::Named(name) => match (0..).zip(&self.api.types).find(|it| it.1.name == *name) {
                Some((position, _)) => return NodeId(position),
                None => Node::Unknown(name.clone()),
            },
            Shape::Nothing => Node::Unknown("()".to_owned()),
            Shape::Bool => Node::Flag,
            Shape::Integer { min: 0, max: 255 } => Node::Byte,
            Shape::Integer { min: 0, max } => Node::Unsigned { bits: max.count_ones() as u8 },
            Shape::Integer { max, .. } => Node::Signed { bits: max.count_ones() as u8 + 1 },
            Shape::Text => Node::Text,
            Shape::Optional(inner) => Node::Optional(self.shape(inner)),
            Shape::List(item) => Node::List(self.shape(item)),
            Shape::Map(value) => {
                Node::Map { key: self.nodes.add(Node::Text), value: self.shape(value) }
            }
        };
        self.nodes.add(node)
    }
}
