//! Tests of the language.

use proptest::prelude::*;

use super::{Condition, Document, ObjectMembers, Scrutiny, Shape, Steps};

const ITEM: Shape = Shape::Object(&[("id", Shape::Int), ("doc", Shape::Text)]);
const MEMBERS: ObjectMembers = &[
    ("kind", Shape::Word(&["table", "view"])),
    ("row-count", Shape::Int),
    ("ratio", Shape::Any),
    ("tags", Shape::Map(&Shape::Text)),
    ("items", Shape::List(&ITEM)),
    ("gone", ITEM),
];
const DOCUMENT: &str = r#"{ "kind": "table", "row-count": 9007199254740993, "ratio": 0.5,
    "tags": { "owner": "ann", "a-b": "", "a\"b": "\u00e4\n" }, "gone": null,
    "items": [{ "id": 1, "doc": null }, { "id": 2, "doc": "two" }] }"#;
const STEPS: usize = 100_000;

fn cases() -> Vec<(&'static str, &'static str)> {
    let lines = include_str!("cases.txt").lines().filter(|line| !line.starts_with('#'));
    lines.map(|line| line.split_once(" ==> ").unwrap_or((line, "true"))).collect()
}

fn outcome(text: &str) -> String {
    let run = |it: Condition| it.holds(&Document::of_json(DOCUMENT), &mut Steps(STEPS));
    match Condition::new(text, MEMBERS, Scrutiny::Full).map(run) {
        Ok(Ok(flag)) => flag.to_string(),
        Ok(Err(error)) => format!("fails: {}", error.describe(text)),
        Err(error) => format!("wrong: {}", error.describe(text)),
    }
}

#[test]
fn each_case_has_its_outcome() {
    let differs = |(text, wanted): (&str, &str)| {
        let (found, (kind, part)) = (outcome(text), wanted.split_once(' ').unwrap_or((wanted, "")));
        (!found.starts_with(kind) || !found.contains(part)).then(|| format!("{text} ==> {found}"))
    };
    assert_eq!(cases().into_iter().filter_map(differs).collect::<Vec<_>>(), [""; 0]);
    assert_eq!(outcome("true && false"), "false");
    assert!(outcome("true &&\n  knd").starts_with("wrong: line 2, column 3,"));
}

#[test]
fn depth_is_limited_but_a_chain_may_be_long() {
    for part in ["(", "!", "[", "1 + ", "ratio.", "true ? true : ", "size("] {
        let found = outcome(&part.repeat(2000));
        assert!(found.ends_with("at most 48 levels"), "{found}");
    }
    let deep_value = format!("[1]{} == []", ".map(x, [[[[[[[[[x]]]]]]]]])".repeat(11));
    assert!(outcome(&deep_value).ends_with("lists, maps and loops"));
    assert_eq!(outcome(&("items[0].id == 2 || ".repeat(300) + "true")), "true");
}

#[test]
fn work_and_memory_end_with_the_steps() {
    for text in [
        format!("{}true{}", "items.all(i, ".repeat(20), ")".repeat(20)),
        format!("['a']{} == []", ".map(x, x + x)".repeat(40)),
        format!("[[1]]{} == []", ".map(x, x + x)".repeat(40)),
        format!("[1]{}.all(x, x == x)", ".map(x, [x, x])".repeat(40)),
        "kind.matches('((x?){1000}){1000}')".to_owned(),
    ] {
        let found = outcome(&format!("{text} || true"));
        assert!(found.contains("too many steps"), "{text}: {found}");
    }
}

#[test]
fn a_document_is_read_once_for_all_expressions() {
    let document = Document::of_json(DOCUMENT);
    let condition = Condition::new("items[1].id == 2", MEMBERS, Scrutiny::Types).unwrap();
    let run = |steps| condition.holds(&document, &mut Steps(steps)).ok();
    assert_eq!([20, STEPS, 20].map(run), [None, Some(true), Some(true)]);
}

proptest! {
    #[test]
    fn no_mixture_of_two_cases_panics(
        (first, _) in prop::sample::select(cases()),
        (second, _) in prop::sample::select(cases()),
        skipped in 0..40_usize,
    ) {
        let tail: String = second.chars().skip(skipped).collect();
        for (end, _) in first.char_indices() {
            outcome(&format!("{}{tail}", &first[..end]));
        }
    }
}

#[test]
fn the_grounds_of_a_result_are_the_values_that_have_decided_it() {
    for (text, grounds) in [
        ("row_count <= 1000", "row_count = 9007199254740993"),
        ("kind == 'table' && ratio > 1", "ratio = 0.5"),
        ("kind == 'view' || ratio > 1 || ratio < 0", "kind = 'table', ratio = 0.5"),
        ("items.all(it, it.id < 2)", "it.id = 2"),
        ("items.exists(it, it.id > 2)", ""),
        ("!items.exists(a, items.exists(b, a.id > b.id))", "a.id = 2, b.id = 1"),
        ("has(tags.team) || tags['a-b'] != ''", "has(tags.team) = false, tags['a-b'] = ''"),
        ("gone.id == 1 && tags.owner == 'bob'", "tags.owner = 'ann'"),
    ] {
        let condition = Condition::new(text, MEMBERS, Scrutiny::Full).unwrap();
        let found = condition.grounds(&Document::of_json(DOCUMENT), &mut Steps(STEPS));
        assert_eq!(found, grounds, "{text}");
    }
}

#[test]
fn no_error_quotes_a_value_of_the_document() {
    for text in [
        "{'a': 1}[tags.owner] == 1",
        "double(tags.owner) > 0",
        "timestamp(tags.owner) > timestamp(0)",
        "duration(tags.owner) > duration('1s')",
        "timestamp(0).getHours(tags.owner) == 1",
    ] {
        let said = outcome(text);
        assert!(said.starts_with("fails") && !said.contains("ann"), "{said}");
    }
}
