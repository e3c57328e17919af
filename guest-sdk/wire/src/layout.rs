//! The layout of a service's store: the bytes of each key and row, and the names that the source
//! gives to them. The host compares it with the stored rows before it activates a version.
//!
//! Types can contain themselves, so a layout is a graph. Its [`Node`]s stand in one list, and no
//! reader needs a recursion to decode it.

use std::any::{TypeId, type_name};
use std::collections::BTreeMap;
use std::marker::PhantomData;

use crate::migration::SchemaWay;
use crate::{Codec, DecodeError, Reader, Writer, codec};

/// The key in a service's store that lists the tags of its incomplete indexes. The host writes it.
/// No table has a key that begins with 255.
pub const INCOMPLETE_INDEXES: &[u8] = b"\xff\xffquorate:incomplete-indexes";
/// The key that lists the tags of the tables and indexes that `check` need not compare. The host
/// sets it only in a dry run, and never stores it.
pub const UNCHANGED_TAGS: &[u8] = b"\xff\xffquorate:unchanged-tags";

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
    /// With an extension, the module needs level 9.
    pub extension: Option<LayoutExtension>,
}

impl Layout {
    /// The version of an [`Api`](crate::Api) says which of the two forms follows.
    pub(crate) fn encode(&self, out: &mut Writer) {
        let Self { nodes, tables, conversions, migrates_by_hand, runs_jobs, extension } = self;
        nodes.encode(out);
        tables.encode(out);
        conversions.encode(out);
        migrates_by_hand.encode(out);
        runs_jobs.encode(out);
        extension.iter().for_each(|extension| extension.encode(out));
    }

    pub(crate) fn decode(input: &mut Reader<'_>, is_extended: bool) -> Result<Self, DecodeError> {
        Ok(Self {
            nodes: Codec::decode(input)?,
            tables: Codec::decode(input)?,
            conversions: Codec::decode(input)?,
            migrates_by_hand: Codec::decode(input)?,
            runs_jobs: Codec::decode(input)?,
            extension: is_extended.then(|| Codec::decode(input)).transpose()?,
        })
    }

    /// Returns the conversions that the module runs on the way between two schemas.
    pub fn conversions_on(&self, way: SchemaWay) -> Vec<&ConversionLayout> {
        let all: Vec<_> = self.conversions.iter().map(|it| (it.tag, it.from_schema)).collect();
        let takes_later = self.extension.is_some() && !self.migrates_by_hand;
        let runs = |it: &&ConversionLayout| way.runs((it.tag, it.from_schema), &all, takes_later);
        self.conversions.iter().filter(runs).collect()
    }
}

/// The part of a layout that release 0.5.0 lacks. A module that has it also takes the steps of
/// [`migration`](crate::migration).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LayoutExtension {
    pub queues: Vec<QueueLayout>,
    /// The schemas that the author has listed for the function with the attribute `migrate`.
    pub hand_schemas: Vec<u32>,
    pub other_rows: OtherRows,
    /// The fingerprint of the source that decodes jobs for the attribute `run_job`.
    pub job_decoder: Option<Fingerprint>,
}
codec!(struct LayoutExtension { queues, hand_schemas, other_rows, job_decoder });

/// The fingerprints of the source that uses rows which no constant in the `mod` declares.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OtherRows {
    /// The fingerprints of the constants outside the `mod`, by their tags.
    pub tables: BTreeMap<u8, Fingerprint>,
    /// The fingerprint for all other tags, if any code may use them.
    pub rest: Option<Fingerprint>,
}
codec!(struct OtherRows { tables, rest });

impl OtherRows {
    pub fn of_tag(&self, tag: u8) -> Option<Fingerprint> {
        self.tables.get(&tag).copied().or(self.rest)
    }
}

/// A hash of source code. The host cannot tell what that code does, but sees when it changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fingerprint(pub u64);
codec!(struct Fingerprint(hash));

/// The jobs of one `JobQueue`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueueLayout {
    pub name: String,
    /// A [`Kind::Sequence`] of the key's parts.
    pub key: NodeId,
    pub payload: NodeId,
}
codec!(struct QueueLayout { name, key, payload });

/// The beginning of the key of each job that belongs to a queue.
pub const QUEUED_JOBS: &[u8] = b"\xffqueue:";

/// Returns the beginning of the keys of one queue's jobs.
pub fn queue_prefix(name: &str) -> Vec<u8> {
    [QUEUED_JOBS, name.as_bytes(), b":"].concat()
}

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
    /// A type whose name is all that tells it from others with the same bytes, such as `UserId`.
    Named {
        name: String,
        inner: NodeId,
    },
    /// An encoding that is written by hand, and whose source the macro has found.
    ByHand {
        name: String,
        source: Fingerprint,
    },
}
codec!(enum Node {
    0 = Unknown(name), 1 = Key(name), 2 = Flag, 3 = Byte, 4 = Unsigned { bits },
    5 = Signed { bits }, 6 = Float, 7 = Text, 8 = Array { bytes }, 9 = Optional(inner),
    10 = List(item), 11 = Set(item), 12 = Map { key, value }, 13 = Compound { kind, parts },
    14 = Named { name, inner }, 15 = ByHand { name, source },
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

    /// Returns whether release 0.5.0 lacks this kind of node.
    pub fn needs_extension(&self) -> bool {
        matches!(self, Self::Named { .. } | Self::ByHand { .. })
    }
}

/// Returns the name of a type without the paths in it, which change when an author moves code.
pub fn short_name(type_name: &str) -> String {
    let is_path = |sign: char| sign.is_alphanumeric() || sign == '_' || sign == ':';
    let pieces = type_name.split_inclusive(|sign| !is_path(sign));
    pieces.map(|piece| piece.rsplit("::").next().unwrap_or(piece)).collect()
}

/// Tells a struct or an enum from all others of its module.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TypeIdentity {
    Rust(TypeId),
    /// The position of the type in a description.
    Described(u32),
}

/// Collects the nodes of a layout.
#[derive(Default)]
pub struct Nodes {
    pub all: Vec<Node>,
    defined: BTreeMap<TypeIdentity, NodeId>,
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
        self.define_as(TypeIdentity::Rust(TypeId::of::<T>()), node)
    }

    /// Works as [`define`](Self::define), also for a type that Rust does not know.
    pub fn define_as(
        &mut self,
        identity: TypeIdentity,
        node: impl FnOnce(&mut Self) -> Node,
    ) -> NodeId {
        if let Some(known) = self.defined.get(&identity) {
            return *known;
        }
        let id = self.add(Node::Unknown(String::new()));
        self.defined.insert(identity, id);
        self.all[id.0 as usize] = node(self);
        id
    }

    /// Adds the name of the type `T` to the node of its encoding.
    pub fn named<T>(&mut self, inner: NodeId) -> NodeId {
        self.add(Node::Named { name: short_name(type_name::<T>()), inner })
    }

    /// Returns the node of a part of a tuple. No field names it, so a struct or an enum keeps the
    /// name of its type.
    pub fn tuple_part<T: Codec>(&mut self) -> NodeId {
        let id = T::stored_as(self);
        if self.defined.values().any(|defined| *defined == id) { self.named::<T>(id) } else { id }
    }

    /// Returns the node of a struct `T` with one unnamed field.
    pub fn wrapper<T: 'static>(&mut self, inner: impl FnOnce(&mut Self) -> NodeId) -> NodeId {
        // A struct or an enum ends the second round of a wrapper that contains itself.
        if self.open.iter().filter(|open| **open == TypeId::of::<T>()).count() == 2 {
            return self.unknown::<T>();
        }
        self.open.push(TypeId::of::<T>());
        let id = inner(self);
        self.open.pop();
        self.named::<T>(id)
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
