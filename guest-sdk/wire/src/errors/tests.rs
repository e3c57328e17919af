//! Tests of the table of errors.

use super::*;

#[test]
#[should_panic(expected = "five characters")]
fn a_sqlstate_of_another_length_is_a_mistake() {
    let _ = ErrorCode::new(1, "4200");
}

#[test]
#[should_panic(expected = "upper-case")]
fn a_sqlstate_of_other_characters_is_a_mistake() {
    let _ = ErrorCode::new(1, "42s01");
}

#[test]
fn each_pair_of_number_and_sqlstate_is_in_the_table_once_and_in_order() {
    let pairs: Vec<_> = TABLE.iter().map(|e| (e.code.number, e.code.sqlstate)).collect();
    assert!(pairs.is_sorted_by(|one, next| one < next));
}
