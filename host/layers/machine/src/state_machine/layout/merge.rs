//! Compares the recorded layout of a type with that of a version, and joins the two.
//!
//! Pairs of nodes wait in a queue, because types can contain themselves.

use std::collections::{BTreeMap, VecDeque};

use quorate_wire::layout::{Kind, Node, NodeId, Part, short_name};

use super::fit::{Decoder, EMPTY, Unfit};
use super::{RowChange, Weight};

/// The number of nodes in a record. A service with 256 types of 256 fields has a third of that.
const NODES_MAX: usize = 200_000;
/// The length of a path such as `row.retry.max` in a text, in bytes.
const PATH_BYTES_MAX: usize = 200;
/// The number of names around one encoding, as in a wrapper of a wrapper. It ends a cycle.
const NAMES_MAX: usize = 64;

/// The trust in the two sides of a comparison.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Rigour {
    /// A side is assumed, and so may have another encoding than it says.
    Assumed,
    /// The rules of level 8: an unknown encoding is only named.
    Lenient,
    /// Each change of an unknown encoding needs the token.
    Strict,
}

/// A type in the record and in the version. With one side only, it is copied.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Pair {
    pub old: Option<NodeId>,
    pub new: Option<NodeId>,
}

struct Waiting {
    pair: Pair,
    joined: NodeId,
    path: String,
}

pub(super) struct Merge<'a> {
    old: &'a [Node],
    new: &'a [Node],
    rigour: Rigour,
    /// The weight of an unknown encoding, unless fingerprints show that it is unchanged.
    pub doubt: Weight,
    joined: &'a mut Vec<Node>,
    seen: BTreeMap<Pair, NodeId>,
    waiting: VecDeque<Waiting>,
    pub changes: Vec<RowChange>,
    /// True if the new side has a part that the old one lacks.
    pub has_new_parts: bool,
    /// True if a stored part has another name in the source.
    pub has_renamed_parts: bool,
}

/// Stands for a node that a damaged layout lacks.
static MISSING: Node = Node::Unknown(String::new());

pub(super) fn node(nodes: &[Node], id: NodeId) -> &Node {
    nodes.get(id.0 as usize).unwrap_or(&MISSING)
}

/// Returns the encoding of a type, without the names around it.
pub(super) fn encoding(nodes: &[Node], mut id: NodeId) -> &Node {
    for _ in 0..NAMES_MAX {
        match node(nodes, id) {
            Node::Named { inner, .. } => id = *inner,
            bare => return bare,
        }
    }
    &MISSING
}

pub(super) fn is_by_hand(nodes: &[Node], id: NodeId) -> bool {
    name_by_hand(encoding(nodes, id)).is_some()
}

fn name_by_hand(node: &Node) -> Option<&str> {
    match node {
        Node::Unknown(name) | Node::ByHand { name, .. } => Some(name),
        _ => None,
    }
}

fn type_name(node: &Node) -> Option<&str> {
    if let Node::Named { name, .. } = node { Some(name) } else { None }
}

impl<'a> Merge<'a> {
    /// Begins a comparison, which adds nodes to `joined`.
    pub fn new(
        old: &'a [Node],
        new: &'a [Node],
        rigour: Rigour,
        joined: &'a mut Vec<Node>,
    ) -> Self {
        let (seen, waiting, changes, has_new_parts, has_renamed_parts) = Default::default();
        let doubt = Weight::NotChecked;
        Self {
            old,
            new,
            rigour,
            doubt,
            joined,
            seen,
            waiting,
            changes,
            has_new_parts,
            has_renamed_parts,
        }
    }

    /// Compares two types and all within them. Returns the joined type.
    pub fn run(&mut self, pair: Pair, path: &str) -> NodeId {
        let root = self.visit(pair, path.to_owned());
        while let Some(Waiting { pair, joined, path }) = self.waiting.pop_front() {
            if self.joined.len() > NODES_MAX {
                self.waiting.clear();
                self.add(Weight::Misread, &path, "has too many types to be compared");
                break;
            }
            self.joined[joined.0 as usize] = match (pair.old, pair.new) {
                (Some(old), Some(new)) => self.compare_names(old, new, &path),
                (Some(old), None) => {
                    self.copy(node(self.old, old), &path, |id| Pair { old: Some(id), new: None })
                }
                (None, Some(new)) => self.take(node(self.new, new), &path),
                (None, None) => unreachable!("a pair has a side"),
            };
        }
        root
    }

    fn visit(&mut self, pair: Pair, mut path: String) -> NodeId {
        *self.seen.entry(pair).or_insert_with(|| {
            let joined = NodeId(u32::try_from(self.joined.len()).expect("the nodes are limited"));
            self.joined.push(MISSING.clone());
            path.truncate(path.floor_char_boundary(PATH_BYTES_MAX));
            self.waiting.push_back(Waiting { pair, joined, path });
            joined
        })
    }

    fn both(&mut self, old: NodeId, new: NodeId, path: String) -> NodeId {
        self.visit(Pair { old: Some(old), new: Some(new) }, path)
    }

    fn add(&mut self, weight: Weight, path: &str, what: &str) {
        self.changes.push(RowChange::new(weight, format!("{path} {what}")));
    }

    /// Copies a type of the version.
    fn take(&mut self, new: &Node, path: &str) -> Node {
        if let Some(name) = name_by_hand(new) {
            self.add(Weight::NotChecked, path, &format!("has an encoding by hand ({name})"));
        }
        self.copy(new, path, |id| Pair { old: None, new: Some(id) })
    }

    fn copy(&mut self, node: &Node, path: &str, side: fn(NodeId) -> Pair) -> Node {
        let mut copy = node.clone();
        match &mut copy {
            Node::Optional(inner)
            | Node::List(inner)
            | Node::Set(inner)
            | Node::Named { inner, .. } => {
                *inner = self.visit(side(*inner), path.to_owned());
            }
            Node::Map { key, value } => {
                *key = self.visit(side(*key), path.to_owned());
                *value = self.visit(side(*value), path.to_owned());
            }
            Node::Compound { parts, .. } => {
                for part in parts {
                    part.node = self.visit(side(part.node), below(path, part));
                }
            }
            _ => {}
        }
        copy
    }

    /// A name changes no bytes, so a type may get or lose one. The record keeps the last name.
    fn compare_names(&mut self, old: NodeId, new: NodeId, path: &str) -> Node {
        let (name, old, new) = match (node(self.old, old), node(self.new, new)) {
            (Node::Named { name: first, inner: old }, Node::Named { name, inner: new }) => {
                if first != name {
                    self.retyped(first, name, path);
                }
                (name, *old, *new)
            }
            (Node::Named { name, inner }, _) => (name, *inner, new),
            (_, Node::Named { name, inner }) => (name, old, *inner),
            (old, new) => return self.compare(old, new, path),
        };
        Node::Named { name: name.clone(), inner: self.both(old, new, path.to_owned()) }
    }

    /// A name that the stored rows have already is that of another type, and so is no new name of
    /// this one.
    fn retyped(&mut self, old: &str, new: &str, path: &str) {
        let text = format!("{path} keeps its stored values, but its type {old} becomes {new}");
        let is_other_type = self.old.iter().any(|node| type_name(node) == Some(new));
        self.changes.push(match is_other_type {
            true => RowChange::unproven(text),
            false => RowChange::new(self.doubt, text),
        });
    }

    /// Returns the change between two encodings of which one is written by hand.
    fn change_by_hand(old: &Node, new: &Node) -> Option<String> {
        let (old_name, new_name) =
            (name_by_hand(old).map(short_name), name_by_hand(new).map(short_name));
        match (old, new) {
            _ if old_name != new_name => {
                let told = |node: &Node, name: Option<String>| match name {
                    Some(name) => format!("an encoding by hand ({name})"),
                    None => named(node),
                };
                Some(format!("changes from {} to {}", told(old, old_name), told(new, new_name)))
            }
            (Node::ByHand { source: old, .. }, Node::ByHand { name, source }) if old != source => {
                Some(format!("has an encoding by hand ({name}), whose source has changed"))
            }
            _ => None,
        }
    }

    fn compare(&mut self, old: &'a Node, new: &'a Node, path: &str) -> Node {
        if self.rigour == Rigour::Strict
            && let Some(what) = Self::change_by_hand(old, new)
        {
            self.changes.push(RowChange::unproven(format!("{path} {what}")));
            return self.copy(new, path, |id| Pair { old: None, new: Some(id) });
        }

        let has_same_source = matches!(new, Node::ByHand { .. }) && old == new;
        if let Some(name) = name_by_hand(new)
            && self.doubt.is_serious()
            && !has_same_source
        {
            let what = format!("has an encoding by hand ({name}), whose source may have changed");
            self.add(self.doubt, path, &what);
            return new.clone();
        }

        let doubt = self.doubt;
        let mut inner = |old: &NodeId, new: &NodeId| self.both(*old, *new, path.to_owned());
        let weight = match (old, new) {
            (_, Node::Unknown(_) | Node::ByHand { .. }) => return self.take(new, path),
            (Node::Optional(old), Node::Optional(new)) => return Node::Optional(inner(old, new)),
            (Node::List(old), Node::List(new)) => return Node::List(inner(old, new)),
            (Node::Set(old), Node::Set(new)) => return Node::Set(inner(old, new)),
            (Node::Map { key, value }, Node::Map { key: new_key, value: new_value }) => {
                return Node::Map { key: inner(key, new_key), value: inner(value, new_value) };
            }
            (Node::Compound { kind, parts: old }, Node::Compound { kind: new_kind, parts })
                if kind == new_kind =>
            {
                return Node::Compound { kind: *kind, parts: self.parts(*kind, old, parts, path) };
            }
            _ if old == new => return new.clone(),
            (Node::Unknown(_) | Node::ByHand { .. }, _) => doubt,
            (Node::Compound { .. }, Node::Compound { .. }) if self.rigour == Rigour::Assumed => {
                doubt
            }
            (Node::Unsigned { bits }, Node::Unsigned { bits: new_bits })
            | (Node::Signed { bits }, Node::Signed { bits: new_bits }) => {
                if bits < new_bits {
                    Weight::Harmless
                } else {
                    Weight::Unreadable
                }
            }
            _ => Weight::Misread,
        };
        self.add(weight, path, &format!("changes from {} to {}", named(old), named(new)));
        self.take(new, path)
    }

    fn parts(&mut self, kind: Kind, old: &[Part], new: &[Part], path: &str) -> Vec<Part> {
        let is_unknown =
            |nodes, parts: &[Part]| parts.iter().any(|part| is_by_hand(nodes, part.node));
        // An encoding by hand may stand for any number of parts.
        let has_other_parts = kind == Kind::Sequence && old.len() != new.len();
        let is_blurred =
            has_other_parts && (is_unknown(self.old, old) || is_unknown(self.new, new));
        if is_blurred && self.rigour == Rigour::Strict {
            self.changes.push(RowChange::unproven(format!("{path} has another number of parts")));
        } else if is_blurred {
            self.add(self.doubt, path, "has another number of parts");
        } else if kind == Kind::Sequence {
            self.swapped(old, new, path);
        }
        let old = if is_blurred { &[] } else { old };
        let mut joined = Vec::new();
        for part in new {
            let path = below(path, part);
            let known = old.iter().find(|known| known.stored == part.stored);
            if !is_blurred && known.is_none_or(|known| known.is_removed) {
                self.added(kind, part, known.is_some(), &path);
            }
            let pair = Pair { old: known.map(|known| known.node), new: Some(part.node) };
            // The key of a table that gets hidden keeps the names of its parts.
            let named = known.filter(|_| part.name.is_empty()).unwrap_or(part);
            let node = self.visit(pair, path);
            joined.push(Part::new(&named.name, &part.stored, node));
        }
        for part in old {
            let path = below(path, part);
            if !part.is_removed {
                self.followed(kind, part, new, &path);
            }
            if kind == Kind::Fields && new.iter().all(|kept| kept.stored != part.stored) {
                let node = self.visit(Pair { old: Some(part.node), new: None }, path);
                joined.push(Part { node, is_removed: true, ..part.clone() });
            }
        }
        joined
    }

    /// Refuses two types that have changed places, as in `(UserId, OrderId)`.
    fn swapped(&mut self, old: &[Part], new: &[Part], path: &str) {
        let names = |nodes: &'a [Node], parts: &[Part]| -> Vec<Option<&'a str>> {
            parts.iter().map(|part| type_name(node(nodes, part.node))).collect()
        };
        let (old, new) = (names(self.old, old), names(self.new, new));
        let changed = (0..).zip(old.into_iter().zip(new)).filter(|(_, (old, new))| old != new);
        let changed: Vec<(usize, _)> = changed.collect();
        let targets: BTreeMap<_, _> = changed.iter().map(|(to, (_, name))| (*name, *to)).collect();
        for (from, (name, _)) in changed {
            if let (Some(shown), Some(to)) = (name, targets.get(&name)) {
                self.add(
                    Weight::Misread,
                    path,
                    &format!("moves {shown} from place {from} to {to}"),
                );
            }
        }
    }

    /// Weighs a part that the last version lacks.
    fn added(&mut self, kind: Kind, part: &Part, is_back: bool, path: &str) {
        self.has_new_parts = true;
        let (weight, what) = match kind {
            Kind::Variants | Kind::Tagged => (Weight::Harmless, "is new"),
            Kind::Sequence => (Weight::Misread, "is new, and this encoding has fixed fields"),
            Kind::Fields => match Decoder::new(self.new).check(part.node, EMPTY) {
                Err(Unfit::Undecodable) => {
                    (Weight::Unreadable, "is new and has no empty value (make it an Option)")
                }
                Err(Unfit::Undecided) if self.doubt.is_serious() && !is_back => {
                    (self.doubt, "is new and may have no empty value (make it an Option)")
                }
                _ if is_back => (Weight::Harmless, "is back, and unchanged rows have their values"),
                _ => (Weight::Harmless, "is new"),
            },
        };
        self.add(weight, path, what);
    }

    /// Weighs what has become of a part of the last version.
    fn followed(&mut self, kind: Kind, old: &Part, new: &[Part], path: &str) {
        let is_by_name = matches!(kind, Kind::Fields | Kind::Variants);
        let in_place = new.iter().find(|part| part.stored == old.stored);
        let has_its_name = |part: &&Part| {
            let is_named = part.name == old.name || is_by_name && part.stored == old.name;
            part.stored != old.stored && !old.name.is_empty() && is_named
        };
        let is_declared = |part: &Part| is_by_name && part.name != part.stored;
        let (weight, what) = match (in_place, new.iter().find(has_its_name)) {
            (Some(kept), _) if kept.name == old.name => return,
            (Some(kept), moved) if is_declared(kept) || is_by_name && moved.is_none() => {
                (Weight::Harmless, format!("is called {} now", kept.name))
            }
            (_, Some(_)) if is_by_name => {
                let stored = &old.stored;
                (
                    Weight::Misread,
                    format!("is stored as {stored} (write #[renamed_from({stored})])"),
                )
            }
            (_, Some(moved)) => {
                (Weight::Misread, format!("moves from place {} to {}", old.stored, moved.stored))
            }
            (Some(kept), None) if kept.name.is_empty() || old.name.is_empty() => return,
            (Some(kept), None) => (Weight::Lost, format!("gives its values to {}", kept.name)),
            (None, None) => match kind {
                Kind::Fields => {
                    let advice =
                        format!("if it has a new name, write #[renamed_from({})]", old.stored);
                    (Weight::Dropped, format!("is gone ({advice})"))
                }
                Kind::Sequence => (Weight::Misread, "is gone from fixed fields".to_owned()),
                Kind::Variants | Kind::Tagged => (Weight::Unreadable, "is gone".to_owned()),
            },
        };
        self.has_renamed_parts |= in_place.is_some();
        self.add(weight, path, &what);
    }
}

fn below(path: &str, part: &Part) -> String {
    format!("{path}.{}", if part.name.is_empty() { &part.stored } else { &part.name })
}

/// Names an encoding for people.
fn named(node: &Node) -> String {
    let name = match node {
        Node::Unsigned { bits } => return format!("u{bits}"),
        Node::Signed { bits } => return format!("i{bits}"),
        Node::Array { bytes } => return format!("[u8; {bytes}]"),
        Node::Unknown(_) | Node::ByHand { .. } => "an unknown encoding",
        Node::Key(name) | Node::Named { name, .. } => name,
        Node::Flag => "bool",
        Node::Byte => "u8",
        Node::Float => "f64",
        Node::Text => "String",
        Node::Optional(_) => "an Option",
        Node::List(_) => "a Vec",
        Node::Set(_) => "a set",
        Node::Map { .. } => "a map",
        Node::Compound { kind: Kind::Fields, .. } => "a struct with a derived Codec",
        Node::Compound { kind: Kind::Sequence, .. } => "a tuple or a struct with codec!",
        Node::Compound { kind: Kind::Variants, .. } => "an enum with a derived Codec",
        Node::Compound { kind: Kind::Tagged, .. } => "a type with numbered variants or versions",
    };
    name.to_owned()
}
