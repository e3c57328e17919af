//! The layout of a service's store: the bytes of each key and row, and the names that the source
//! gives to them. The host compares it with the stored rows before it activates a version.
//!
//! Types can contain themselves, so a layout is a graph. Its [`Node`]s stand in one list, and no
//! reader needs a recursion to decode it.

use std::any::{TypeId, type_name};
use std::collections::BTreeMap;
use std::marker::PhantomData;

use crate::{Codec, codec};

/// The key in a service's store that lists the tags of its incomplete indexes. The host writes it.
/// No table has a key that begins with 255.
pub const INCOMPLETE_INDEXES: &[u8] = b"\xff\xffquorate:incomplete-indexes";

/// The tables of a service, and the ways in which it changes their rows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Layout {
    pub nodes: Vec<Node>,
    pub tables: Vec<TableLayout>,
    pub conversions: Vec<ConversionLayout>,
    /// True if the service has a function with the attribute `migrate`.
    pub migrates_by_hand: bool,
    /// True if it has one with the attribute `run_job`.
    pub runs_jobs: bool,
}
codec!(struct Layout { nodes, tables, conversions, migrates_by_hand, runs_jobs });

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableLayout {
    /// The name of the constant, in lower case.
    pub name: String,
    /// The name under which the first rows were stored.
    pub first_name: String,
    pub tag: u8,
    /// A [`Kind::Sequence`] of the key's parts.
    pub key: NodeId,
    pub row: NodeId,
    pub indexes: Vec<IndexLayout>,
}
codec!(struct TableLayout { name, first_name, tag, key, row, indexes });

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IndexLayout {
    pub tag: u8,
    /// A [`Kind::Sequence`] of the indexed values, with the names that `#[index]` gives them.
    pub columns: NodeId,
    /// The source of the index, as far as it is known, if the author has written its function.
    pub source: Option<String>,
}
codec!(struct IndexLayout { tag, columns, source });

/// A function that rewrites each row of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConversionLayout {
    pub tag: u8,
    pub from_schema: u32,
    /// The key and the row that the function reads.
    pub key: NodeId,
    pub row: NodeId,
}
codec!(struct ConversionLayout { tag, from_schema, key, row });

/// One step of building an index. The host passes it to `migrate` as the cursor, with the module's
/// own schema, from which no module migrates. The answer is the next step's `from`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IndexStep {
    pub tag: u8,
    /// The stored key of the first row; `None` at the beginning of the table.
    pub from: Option<Vec<u8>>,
    pub rows_max: u32,
}
codec!(struct IndexStep { tag, from, rows_max });

/// The position of a [`Node`] in its list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodeId(pub u32);
codec!(struct NodeId(position));

/// The encoding of a type.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Node {
    /// An encoding that is written by hand, with the name of its type.
    Unknown(String),
    /// A part of a key, with the name of its type. Each such type has an encoding of its own.
    Key(String),
    Flag,
    Byte,
    Unsigned {
        bits: u8,
    },
    Signed {
        bits: u8,
    },
    Float,
    Text,
    Array {
        bytes: u32,
    },
    Optional(NodeId),
    List(NodeId),
    Set(NodeId),
    Map {
        key: NodeId,
        value: NodeId,
    },
    Compound {
        kind: Kind,
        parts: Vec<Part>,
    },
}
codec!(enum Node {
    0 = Unknown(name), 1 = Key(name), 2 = Flag, 3 = Byte, 4 = Unsigned { bits },
    5 = Signed { bits }, 6 = Float, 7 = Text, 8 = Array { bytes }, 9 = Optional(inner),
    10 = List(item), 11 = Set(item), 12 = Map { key, value }, 13 = Compound { kind, parts },
});

/// The way in which a struct or an enum tells its parts apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Fields with their names, by `#[derive(Codec)]`.
    Fields,
    /// Fields one after the other, by `codec!`, and tuples.
    Sequence,
    /// The name of a variant and then its fields, by `#[derive(Codec)]`.
    Variants,
    /// A byte and then the fields, by `codec!`, `versioned!` and `#[derive(Key)]`.
    Tagged,
}
codec!(enum Kind { 0 = Fields, 1 = Sequence, 2 = Variants, 3 = Tagged });

/// A field or a variant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Part {
    /// The name in the source. It is empty in a tuple.
    pub name: String,
    /// The mark of the part in the stored bytes: a name, a position or a tag.
    pub stored: String,
    pub node: NodeId,
    /// True in the host's record for a field that only earlier versions had.
    pub is_removed: bool,
}
codec!(struct Part { name, stored, node, is_removed });

impl Part {
    pub fn new(name: &str, stored: impl ToString, node: NodeId) -> Self {
        let name = name.trim_start_matches("r#").to_owned();
        Self { name, stored: stored.to_string(), node, is_removed: false }
    }
}

impl Node {
    /// Returns fields that are stored one after the other, with their names.
    pub fn sequence<'n>(fields: impl IntoIterator<Item = (&'n str, NodeId)>) -> Self {
        let part = |(position, (name, node))| Part::new(name, position, node);
        let parts = fields.into_iter().enumerate().map(part).collect();
        Self::Compound { kind: Kind::Sequence, parts }
    }
}

/// Collects the nodes of a layout.
#[derive(Default)]
pub struct Nodes {
    pub all: Vec<Node>,
    defined: BTreeMap<TypeId, NodeId>,
    /// The wrappers whose content is being described.
    open: Vec<TypeId>,
}

impl Nodes {
    /// Adds a node that does not contain itself.
    pub fn add(&mut self, node: Node) -> NodeId {
        self.all.push(node);
        NodeId(u32::try_from(self.all.len() - 1).expect("a program has few types"))
    }

    /// Adds the node of a type whose encoding is written by hand.
    pub fn unknown<T: ?Sized>(&mut self) -> NodeId {
        self.add(Node::Unknown(type_name::<T>().to_owned()))
    }

    /// Adds the node of the type `T` once. It may contain itself.
    pub fn define<T: 'static>(&mut self, node: impl FnOnce(&mut Self) -> Node) -> NodeId {
        if let Some(known) = self.defined.get(&TypeId::of::<T>()) {
            return *known;
        }
        let id = self.unknown::<T>();
        self.defined.insert(TypeId::of::<T>(), id);
        self.all[id.0 as usize] = node(self);
        id
    }

    /// Returns the node of the only field of `T`.
    pub fn wrapper<T: 'static>(&mut self, inner: impl FnOnce(&mut Self) -> NodeId) -> NodeId {
        // A struct or an enum ends the second round of a wrapper that contains itself.
        if self.open.iter().filter(|open| **open == TypeId::of::<T>()).count() == 2 {
            return self.unknown::<T>();
        }
        self.open.push(TypeId::of::<T>());
        let id = inner(self);
        self.open.pop();
        id
    }

    /// Returns the node of a field, whose type the macro `codec!` does not see.
    pub fn field<S, T: Codec>(&mut self, _: fn(&S) -> &T) -> NodeId {
        T::stored_as(self)
    }
}

/// Stands for a field of a variant, so that the compiler tells the macro `codec!` its type.
pub struct Probe<T>(pub PhantomData<T>);

impl<T: Codec> Probe<T> {
    pub fn value(&self) -> T {
        unreachable!("a probe only names a type")
    }

    pub fn node(&self, nodes: &mut Nodes) -> NodeId {
        T::stored_as(nodes)
    }
}
