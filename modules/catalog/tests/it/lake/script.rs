//! A twin of the way in which the `mariadb` client reads a script.

/// Returns the statements that the client sends, and `\` for each command of its own.
pub fn statements(script: &str) -> Vec<String> {
    let (mut sent, mut buffer) = (Vec::new(), String::new());
    let (mut quote, mut in_comment) = (None, false);
    assert!(!script.contains('\0'), "the client refuses this script: {script:?}");
    for line in script.lines() {
        let (mut rest, start) = (line, buffer.len());
        while let Some(c) = rest.chars().next() {
            let mut length = c.len_utf8();
            let after_dashes = rest.strip_prefix("--").map(|after| after.chars().next());
            let is_remark =
                c == '#' || after_dashes.is_some_and(|c| c.is_none_or(|c| c.is_ascii_whitespace()));
            let opens =
                rest.starts_with("/*") && !rest.starts_with("/*!") && !rest.starts_with("/*M!");
            if quote.is_none() && (opens || in_comment && rest.starts_with("*/")) {
                (in_comment, length) = (opens, 2);
                buffer.push(' ');
            } else if in_comment {
                // The client leaves comments out.
            } else if c == '\\' && quote != Some('`') {
                length += rest[1..].chars().next().map_or(0, char::len_utf8);
                match quote.is_some() || rest.starts_with("\\N") {
                    true => buffer.push_str(&rest[..length]),
                    false => sent.push("\\".to_owned()),
                }
            } else if quote.is_none() && c == ';' {
                sent.push(std::mem::take(&mut buffer));
            } else if quote.is_none() && is_remark {
                break;
            } else {
                if quote == Some(c) {
                    quote = None;
                } else if quote.is_none() && "'\"`".contains(c) {
                    quote = Some(c);
                }
                buffer.push(c);
            }
            rest = &rest[length..];
        }
        let kept = buffer.get(start..).unwrap_or_default().to_ascii_lowercase();
        if !in_comment && (quote.is_some() || !kept.starts_with("delimiter")) {
            buffer.push('\n');
        }
    }
    sent.push(buffer);
    sent.retain(|statement| !statement.trim().is_empty());
    sent
}

/// Returns the only statement of a script, for client and server.
pub fn only(script: &str) -> String {
    let mut sent = statements(script);
    assert_eq!(sent.len(), 1, "{script}");
    assert_eq!(quorate_sql::split(&sent[0]).map(|all| all.len()), Ok(1), "{script}");
    assert_eq!(quorate_sql::split(script).map(|all| all.len()), Ok(1), "{script}");
    sent.remove(0)
}

#[test]
fn the_twin_finds_further_statements_and_commands() {
    assert_eq!(statements("a ';' `\\`; -- ;\nb /* ; */ # ;").len(), 2);
    for script in ["a --x; b", "a /*M! ; b */", "a \\! b", "a /* /*/ '*/; b'"] {
        assert_eq!(statements(script).len(), 2, "{script}");
    }
}
