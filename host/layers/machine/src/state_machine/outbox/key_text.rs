//! Turns the key of a request into text for people. The SDK's `key.rs` has the encodings.

use quorate_wire::layout::{Kind, Node, NodeId};

/// The maximum number of nested names around one part of a key. A layout may have cycles.
const WRAPPERS_MAX: usize = 16;

/// Returns the parts of a key with commas between them, or `None` if a part has no form as text.
pub(super) fn key_text(nodes: &[Node], layout: NodeId, mut key: &[u8]) -> Option<String> {
    let Node::Compound { parts, .. } = nodes.get(layout.0 as usize)? else { return None };
    let texts: Option<Vec<_>> =
        parts.iter().map(|part| part_text(nodes, part.node, &mut key)).collect();
    if key.is_empty() { Some(texts?.join(", ")) } else { None }
}

fn part_text(nodes: &[Node], mut id: NodeId, input: &mut &[u8]) -> Option<String> {
    for _ in 0..=WRAPPERS_MAX {
        match nodes.get(id.0 as usize)? {
            Node::Named { inner, .. } => id = *inner,
            Node::Key(type_name) => return value_text(type_name, input),
            Node::Compound { kind: Kind::Tagged, parts } => {
                let tag = number(input, 1)?.to_string();
                return Some(parts.iter().find(|variant| variant.stored == tag)?.name.clone());
            }
            _ => return None,
        }
    }
    None
}

fn value_text(type_name: &str, input: &mut &[u8]) -> Option<String> {
    Some(match type_name {
        "String" => {
            let length = input.windows(2).position(|pair| pair == [0, 0])?;
            std::str::from_utf8(&input.split_off(..length + 2)?[..length]).ok()?.to_owned()
        }
        "Uuid" => {
            let groups = [4, 2, 2, 2, 6].map(|bytes| input.split_off(..bytes).map(hex::encode));
            groups.into_iter().collect::<Option<Vec<_>>>()?.join("-")
        }
        "bool" => (number(input, 1)? != 0).to_string(),
        "i32" => (number(input, 4)?.cast_signed() - (1 << 31)).to_string(),
        "i64" => (number(input, 8)?.cast_signed() - (1 << 63)).to_string(),
        _ => {
            let bits: usize = type_name.strip_prefix('u')?.parse().ok()?;
            number(input, bits / 8)?.to_string()
        }
    })
}

fn number(input: &mut &[u8], bytes: usize) -> Option<u128> {
    Some(input.split_off(..bytes)?.iter().fold(0_u128, |high, low| (high << 8) | u128::from(*low)))
}

#[cfg(test)]
mod tests {
    use quorate_guest::{Key, Uuid};
    use quorate_wire::layout::Nodes;

    use super::*;

    #[derive(Key)]
    enum Plan {
        Monthly,
        Yearly,
    }

    #[derive(Key)]
    struct Customer(u32);

    fn text<K: Key>(key: K) -> Option<String> {
        let (mut nodes, mut bytes) = (Nodes::default(), Vec::new());
        let parts = K::stored_parts(&mut nodes);
        let layout = nodes.add(Node::sequence(parts.into_iter().map(|part| ("", part))));
        key.encode_key(&mut bytes);
        key_text(&nodes.all, layout, &bytes)
    }

    #[test]
    fn the_keys_of_the_sdk_read_as_their_values() {
        let uuid = Uuid::from_u128(0x0011_2233_4455_6677_8899_aabb_ccdd_eeff);
        let texts = [
            (text((-7_i32, i64::MIN, 300_u16, true)), "-7, -9223372036854775808, 300, true"),
            (text(("café".to_owned(), String::new(), 0_u8)), "café, , 0"),
            (text((Customer(7), Plan::Yearly, Plan::Monthly)), "7, Yearly, Monthly"),
            (text(uuid), "00112233-4455-6677-8899-aabbccddeeff"),
        ];
        for (found, expected) in texts {
            assert_eq!(found.as_deref(), Some(expected));
        }
    }

    #[test]
    fn bytes_and_a_type_that_contains_itself_have_no_text() {
        assert_eq!(text(vec![1_u8, 2]), None);
        let cycle = Node::Named { name: "Id".into(), inner: NodeId(1) };
        assert_eq!(key_text(&[Node::sequence([("", NodeId(1))]), cycle], NodeId(0), &[]), None);
    }
}
