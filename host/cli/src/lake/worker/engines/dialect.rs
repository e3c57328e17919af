//! Writes the statements of engines. Users choose the names and conditions in them, and an engine
//! runs them with the worker's login. So nothing is passed on that could be more than that.

use anyhow::{Context, bail, ensure};
use quorate_lake::worker::Task;
use serde_json::Value;

/// The argument of a task that has the condition of `EXECUTE`.
const WHERE: &str = "where";
/// The words of a condition that are no names of columns.
const WORDS: [&str; 12] = [
    "AND",
    "BETWEEN",
    "DATE",
    "FALSE",
    "IN",
    "IS",
    "LIKE",
    "NOT",
    "NULL",
    "OR",
    "TIMESTAMP",
    "TRUE",
];

type Quote = fn(&str) -> anyhow::Result<String>;

pub fn trino(catalog: &str, task: &Task) -> anyhow::Result<String> {
    let quote: Quote = |name| Ok(format!("\"{}\"", name.replace('"', "\"\"")));
    let mut threshold = None;
    for (name, value) in task.arguments.iter().filter(|(name, _)| *name != WHERE) {
        match (name.as_str(), value.as_u64()) {
            ("min_file_size_bytes", Some(bytes)) => threshold = Some(bytes),
            ("rewrite_all", _) if *value == Value::Bool(false) => {}
            _ => bail!("Trino has nothing like the argument {name}; leave it out"),
        }
    }
    let arguments = threshold.map(|bytes| format!("(file_size_threshold => '{bytes}B')"));
    statement((catalog, task), quote, &format!("optimize{}", arguments.unwrap_or_default()))
}

pub fn starrocks(catalog: &str, task: &Task) -> anyhow::Result<String> {
    let quote: Quote = |name| {
        ensure!(!name.contains('`'), "StarRocks cannot be given a name with a backtick");
        Ok(format!("`{name}`"))
    };
    let mut arguments = Vec::new();
    for (name, value) in task.arguments.iter().filter(|(name, _)| *name != WHERE) {
        let is_plain = name.chars().all(is_word) && (value.is_number() || value.is_boolean());
        ensure!(is_plain, "the argument {name} is neither a number nor true or false");
        arguments.push(format!("{name} = {value}"));
    }
    statement((catalog, task), quote, &format!("rewrite_data_files({})", arguments.join(", ")))
}

fn statement((catalog, task): (&str, &Task), quote: Quote, call: &str) -> anyhow::Result<String> {
    let table = task.table.as_deref().context("the task has no table")?;
    // Both engines show a nested namespace as one name with dots.
    let name = [quote(catalog)?, quote(&task.namespace.join("."))?, quote(table)?].join(".");
    let mut statement = format!("ALTER TABLE {name} EXECUTE {call}");
    if let Some(text) = task.arguments.get(WHERE) {
        let advice = "WHERE can only compare columns with constants: no functions, no queries";
        let written = text.as_str().and_then(|text| condition(text, quote)).context(advice)?;
        statement += &format!(" WHERE {written}");
    }
    Ok(statement)
}

fn is_word(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

/// Writes a condition anew, token by token, with all names in quotes. Returns `None` if it has
/// anything but names, constants, comparisons and [`WORDS`].
fn condition(text: &str, quote: Quote) -> Option<String> {
    let (mut rest, mut tokens, mut after_name) = (text.trim_start(), Vec::new(), false);
    while let Some(first) = rest.chars().next() {
        let end = |is_in: &dyn Fn(char) -> bool| rest.find(|c| !is_in(c)).unwrap_or(rest.len());
        let (length, name) = match first {
            '\'' | '`' => {
                let inner = &rest[1..=rest[1..].find(first)?];
                // Dialects differ in their escapes.
                if inner.contains('\\') || rest[inner.len() + 2..].starts_with(first) {
                    return None;
                }
                (inner.len() + 2, (first == '`').then_some(inner))
            }
            '0'..='9' => (end(&|c| c.is_ascii_digit() || c == '.'), None),
            '<' | '>' | '=' | '!' => (end(&|c| "<>=!".contains(c)), None),
            '(' if after_name => return None,
            '(' | ')' | ',' | '-' => (1, None),
            _ if is_word(first) => {
                let word = &rest[..end(&is_word)];
                let is_known = WORDS.iter().any(|known| known.eq_ignore_ascii_case(word));
                (word.len(), (!is_known).then_some(word))
            }
            _ => return None,
        };
        if after_name && name.is_some() {
            return None;
        }
        after_name = name.is_some();
        tokens.push(name.map_or_else(|| Ok(rest[..length].to_owned()), quote).ok()?);
        rest = rest[length..].trim_start();
    }
    Some(tokens.join(" "))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use quorate_lake::worker::Kind;
    use serde_json::json;

    use super::*;

    fn task(table: &str, arguments: &Value) -> Task {
        Task {
            id: 1,
            lease: 1,
            kind: Kind::Merge,
            catalog: "lake".to_owned(),
            warehouse: String::new(),
            namespace: vec!["a".to_owned(), "b".to_owned()],
            table: Some(table.to_owned()),
            arguments: arguments.as_object().unwrap().clone(),
        }
    }

    #[test]
    fn names_stay_names() {
        let odd = task("t\"; --", &json!({}));
        assert_eq!(
            trino("c", &odd).unwrap(),
            r#"ALTER TABLE "c"."a.b"."t""; --" EXECUTE optimize"#
        );
        let wanted = "ALTER TABLE `c`.`a.b`.`t\"; --` EXECUTE rewrite_data_files()";
        assert_eq!(starrocks("c", &odd).unwrap(), wanted);
        assert!(starrocks("c", &task("t`", &json!({}))).is_err());
    }

    #[test]
    fn arguments_are_translated_or_refused() {
        let some = task("t", &json!({"min_file_size_bytes": 9, "where": "`a b` IN ('', -1.5)"}));
        let wanted = r#"optimize(file_size_threshold => '9B') WHERE "a b" IN ( '' , - 1.5 )"#;
        assert!(trino("c", &some).unwrap().ends_with(wanted));
        assert!(starrocks("c", &some).unwrap().contains("(min_file_size_bytes = 9) WHERE `a b` "));
        assert!(trino("c", &task("t", &json!({"batch_size": 1}))).is_err());
        for text in ["f(a) = 1", "a IN (SELECT b FROM c)", "a = 1; b", "a = 'x\\'", "a = 'x", "@a"]
        {
            assert!(trino("c", &task("t", &json!({"where": text}))).is_err(), "{text}");
        }
    }
}
