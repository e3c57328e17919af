//! Reads the descriptions of the modules of commit df14fc4.

use quorate_wire::{
    Codec, DecodeError, Description, Reader, Relation, RelationColumn, RelationName,
};

/// The number that is added to the schema numbers of an old module named `catalog`.
pub const CATALOG_SCHEMAS: u32 = 2_000_000;
const CATALOG: &str = "catalog";

/// Converts a packed description of that commit. Packed again, the result is the description that
/// the manifest of the module must have.
///
/// # Errors
/// Fails if the bytes are no such description.
pub fn description(packed: &[u8]) -> Result<Description, DecodeError> {
    let input = &mut Reader::new(packed);
    let version = input.byte()?;
    if !matches!(version, 1 | 2) {
        return Err(DecodeError::Unknown(version));
    }
    let mut new = Description::new(&input.text()?, &input.text()?, Codec::decode(input)?);
    new.migrates_from = Codec::decode(input)?;
    new.limits = Codec::decode(input)?;
    for (schema, name, columns) in Vec::<(String, String, Vec<RelationColumn>)>::decode(input)? {
        new.relations.push(Relation { name: RelationName::new(&schema, &name), columns });
    }
    if version == 2 {
        new.statements = Codec::decode(input)?;
        new.serves = Codec::decode(input)?;
    }
    if !input.is_done() {
        return Err(DecodeError::Trailing);
    }
    if new.name == CATALOG {
        for schema in new.migrates_from.iter_mut().chain(&mut new.serves).chain([&mut new.schema]) {
            *schema = schema.checked_add(CATALOG_SCHEMAS).ok_or(DecodeError::Range)?;
        }
    }
    Ok(new)
}

/// Returns the number by which the module `name@version` knows a schema.
pub(super) fn own_schema(module: &str, schema: u32) -> u32 {
    match module.split_once('@') {
        Some((CATALOG, _)) => schema.saturating_sub(CATALOG_SCHEMAS),
        _ => schema,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn the_first_form_has_neither_statements_nor_served_schemas() {
        let packed = b"\x01\x01m\x051.0.0\x01\x00\x80\xc2\xd7\x2f\x80\x80\x80\x20\x00";
        assert_eq!(description(packed), Ok(Description::new("m", "1.0.0", 1)));
        for length in 0..packed.len() {
            assert!(description(&packed[..length]).is_err());
        }
        assert_eq!(description(&[&packed[..], &[0]].concat()), Err(DecodeError::Trailing));
    }

    #[test]
    fn only_the_host_sees_the_other_schema_numbers_of_a_catalog() {
        let packed = b"\x02\x07catalog\x053.0.0\x02\x01\x01\x05\x06\x00\x00\x01\x01";
        let Description { schema, migrates_from, serves, .. } = description(packed).unwrap();
        assert_eq!(
            (schema, &migrates_from, &serves),
            (2_000_002, &vec![2_000_001], &migrates_from)
        );
        assert_eq!(own_schema("catalog@3.0.0", schema), 2);
        assert_eq!(own_schema("catalogue@3.0.0", schema), schema);
    }
}
