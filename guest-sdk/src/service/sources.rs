//! The fingerprints of source code that gives stored bytes their meaning, and that no layout shows.

use quorate_wire::layout::{Fingerprint, Node, OtherRows, short_name};

/// The result of the macro `source_fingerprints`. A native build has none.
#[derive(Default)]
pub struct Sources {
    /// The hash of all source, which stands for code that has no hash of its own.
    pub whole: Option<u64>,
    /// The hashes of types, by their names: those with an encoding by hand, and its parameters.
    pub encodings: &'static [(&'static str, u64)],
    /// The hashes of the plain constants outside the `mod`, by their tags.
    pub other_tables: &'static [(u8, u64)],
    /// True if any other code may use rows that the layout lacks.
    pub has_other_rows: bool,
    pub job_decoder: Option<u64>,
    /// The hashes of the definitions that the functions `visible` use, by the names of the tables.
    pub visibility_helpers: &'static [(&'static str, u64)],
}

impl Sources {
    /// Adds a fingerprint to each node of an unknown encoding.
    pub(super) fn identify(&self, nodes: &mut [Node]) {
        let Some(whole) = self.whole else { return };
        for node in nodes {
            let Node::Unknown(type_name) = node else { continue };
            let name = short_name(type_name);

            // The words after the first are parameters. A number such as `u64` needs no hash.
            let words = name.split(|sign: char| !sign.is_alphanumeric() && sign != '_');
            let hashes = words.enumerate().filter_map(|(position, word)| {
                let own = self.encodings.iter().find(|it| it.0 == word).map(|it| it.1);
                own.or((position == 0 || word.starts_with(char::is_uppercase)).then_some(whole))
            });
            let hash = hashes.fold(0u64, |all, next| all.rotate_left(1) ^ next);
            *node = Node::ByHand { name, source: Fingerprint(hash) };
        }
    }

    pub(super) fn other_rows(&self) -> OtherRows {
        OtherRows {
            tables: self
                .other_tables
                .iter()
                .map(|(tag, hash)| (*tag, Fingerprint(*hash)))
                .collect(),
            rest: if self.has_other_rows { self.whole.map(Fingerprint) } else { None },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_encoding_depends_on_its_parameters_and_without_a_hash_on_the_whole_source() {
        let identified = |whole, encodings| {
            let names = ["app::Json<app::Note>", "app::Json<u64>", "other::Money", "rows or view"];
            let mut nodes = names.map(|name| Node::Unknown(name.to_owned()));
            Sources { whole: Some(whole), encodings, ..Sources::default() }.identify(&mut nodes);
            nodes
        };
        let first = identified(1, &[("Json", 2), ("Note", 3)]);
        let differences = |other: [Node; 4]| [0, 1, 2, 3].map(|at| first[at] != other[at]);
        assert_eq!(
            differences(identified(1, &[("Json", 2), ("Note", 4)])),
            [true, false, false, false]
        );
        assert_eq!(
            differences(identified(5, &[("Json", 2), ("Note", 3)])),
            [false, false, true, true]
        );
    }
}
