//! The fingerprints of source code that gives stored bytes their meaning, and that no layout shows.

use quorate_wire::layout::{Fingerprint, Node, short_name};

/// The result of the macro `source_fingerprints`. A native build has none.
#[derive(Default)]
pub struct Sources {
    /// The name of each type whose `Codec` or `Key` is written by hand.
    pub encodings: &'static [(&'static str, u64)],
    pub other_tables: Option<u64>,
    pub job_decoder: Option<u64>,
}

impl Sources {
    /// Adds the fingerprints to the nodes of such types.
    pub(super) fn identify(&self, nodes: &mut [Node]) {
        for node in nodes {
            let Node::Unknown(type_name) = node else { continue };
            let name = short_name(type_name);

            // The parameters of a generic type may have encodings by hand too.
            let words = name.split(|sign: char| !sign.is_alphanumeric() && sign != '_');
            let found = words.filter_map(|word| self.encodings.iter().find(|it| it.0 == word));
            let hash = found.map(|(_, hash)| *hash).reduce(|all, next| all.rotate_left(1) ^ next);
            if let Some(hash) = hash {
                *node = Node::ByHand { name, source: Fingerprint(hash) };
            }
        }
    }
}
