//! Cuts a script into statements, and follows its current database and module.

use anyhow::ensure;
use quorate_sql::limits::TEXT_BYTES_MAX;
use quorate_sql::{
    AliasedCatalog, Assignment, CatalogStatement, ErrorKind, HostStatement, SessionStatement,
    SetValue, Token, TokenKind, catalog_statement, host_statement, tokens,
};

use super::commands;

/// The marks that end a statement, and whether they ask for one line for each column.
const ENDS: [(&str, bool); 3] = [(";", false), ("\\g", false), ("\\G", true)];
/// The catalog in which a session begins.
const DEFAULT_CATALOG: &str = "default_catalog";

/// A statement without the mark at its end.
#[derive(Debug, PartialEq, Eq)]
pub struct Statement {
    pub text: String,
    pub is_vertical: bool,
}

/// The text of a script after its last complete statement.
#[derive(Default)]
pub struct Script {
    rest: String,
    /// A further mark that ends statements, which `DELIMITER` has chosen.
    delimiter: Option<String>,
}

impl Script {
    /// Adds lines, and returns the statements that are complete with them. Fails if a statement is
    /// too long.
    pub fn push(&mut self, lines: &str) -> anyhow::Result<Vec<Statement>> {
        if lines.len() <= TEXT_BYTES_MAX && commands::is_whole(lines) && self.is_empty() {
            if let Some(mark) = commands::delimiter(lines) {
                self.delimiter = (mark != ";").then(|| mark.to_owned());
                return Ok(Vec::new());
            }
            if self.ends(lines, &tokens(lines).unwrap_or_default()).is_empty() {
                self.rest.clear();
                return Ok(vec![whole(commands::without_remarks(lines))]);
            }
        }
        self.rest.push_str(lines);
        let fits = self.rest.len() <= TEXT_BYTES_MAX;
        ensure!(fits, "a statement or a line has at most {TEXT_BYTES_MAX} bytes");
        let (mut found, mut start) = (Vec::new(), 0);
        if !lines.contains([';', '\\'])
            && self.delimiter.as_ref().is_none_or(|it| !lines.contains(it))
        {
            return Ok(found);
        }
        let all = match tokens(&self.rest) {
            Ok(all) => all,
            // A string or a comment goes on in the next line.
            Err(error) if error.kind == ErrorKind::Syntax => return Ok(found),
            Err(error) => anyhow::bail!("{}", error.reason),
        };
        for (at, length, is_vertical) in self.ends(&self.rest, &all) {
            let Some(text) = self.rest.get(start..at) else { continue };
            // This fails for a mark within an executable comment.
            let Ok(content) = tokens(text) else { continue };
            if !content.is_empty() {
                found.push(Statement { text: text.trim().to_owned(), is_vertical });
            }
            start = at + length;
        }
        self.rest.replace_range(..start, "");
        Ok(found)
    }

    /// Returns whether the next line is a `USE` without a mark at its end.
    pub fn is_bare_use(&self, line: &str) -> bool {
        commands::is_whole(line)
            && self.is_empty()
            && tokens(line).is_ok_and(|all| {
                all.first().is_some_and(|first| first.text.eq_ignore_ascii_case("use"))
                    && self.ends(line, &all).is_empty()
            })
    }

    /// Adds a line whose statement goes on.
    pub fn hold(&mut self, line: &str) {
        self.rest.push_str(line);
    }

    /// Returns the place and the length of each mark in a text, and whether it is vertical.
    fn ends(&self, text: &str, all: &[Token<'_>]) -> Vec<(usize, usize, bool)> {
        let marks =
            Vec::from_iter(self.delimiter.iter().map(|it| (it.as_str(), false)).chain(ENDS));
        let bare =
            all.iter().filter(|it| !matches!(it.kind, TokenKind::String | TokenKind::Quoted));
        // A mark such as `$$` can be a part of a word.
        let places = bare.flat_map(|token| token.start..token.end());
        let end = |at: usize| {
            let rest = text.get(at..)?;
            let (mark, is_vertical) = marks.iter().find(|(mark, _)| rest.starts_with(*mark))?;
            Some((at, mark.len(), *is_vertical))
        };
        places.filter_map(end).collect()
    }

    /// Returns whether the next line ends in a remark that only an LF would end.
    pub fn ends_in_remark(&self, line: &str) -> bool {
        (line.contains('#') || line.contains("--")) && {
            let text = format!("{}{line}\r;", self.rest);
            tokens(&text).is_ok_and(|all| all.last().is_none_or(|last| last.start + 1 < text.len()))
        }
    }

    /// Returns whether no statement has begun.
    pub fn is_empty(&self) -> bool {
        tokens(&self.rest).is_ok_and(|all| all.is_empty())
    }

    /// Returns the last statement, which needs no mark at its end.
    pub fn finish(&mut self) -> Option<Statement> {
        let last = (!self.is_empty()).then(|| whole(self.rest.trim()));
        self.rest.clear();
        last
    }
}

fn whole(text: &str) -> Statement {
    Statement { text: text.to_owned(), is_vertical: false }
}

/// Returns the statement of an argument, without a final `\g` or `\G`. An argument is never cut:
/// a module may give `;` a meaning of its own.
pub fn of_argument(text: &str) -> Statement {
    let trimmed = text.trim_end_matches(|it: char| it == ';' || it.is_whitespace());
    let has_token_at = |at| tokens(trimmed).is_ok_and(|all| all.iter().any(|it| it.start == at));
    let ended = ENDS.iter().find_map(|&(mark, is_vertical)| {
        let rest = trimmed.strip_suffix(mark).filter(|rest| has_token_at(rest.len()))?;
        Some(Statement { text: rest.to_owned(), is_vertical })
    });
    ended.unwrap_or_else(|| whole(text))
}

/// Returns whether the effect of a statement ends with its session.
pub fn changes_session(text: &str) -> bool {
    let all = tokens(text).unwrap_or_default();
    let [first, rest @ ..] = all.as_slice() else { return false };
    let lasts = rest.iter().take(2).any(|it| it.is_any(&["GLOBAL", "PASSWORD"]))
        || rest.first().is_some_and(|it| it.is_word("DEFAULT"))
        || matches!(catalog_statement(text), Ok(CatalogStatement::SetCatalog(_)));
    first.is_any(&["SET", "EXECUTE"]) && !lasts
}

/// Returns the name in `SET module = name`, which is empty for the default module.
pub fn chosen_module(text: &str) -> Option<String> {
    let Ok(Some(HostStatement::Session(SessionStatement::Set(all)))) = host_statement(text) else {
        return None;
    };
    let [Assignment::Variable { name, value, .. }] = all.as_slice() else { return None };
    match value {
        _ if !name.eq_ignore_ascii_case("module") => None,
        SetValue::Default => Some(String::new()),
        SetValue::String(module) | SetValue::Word(module) => Some(module.clone()),
        _ => None,
    }
}

/// The catalog and the database that a script has chosen. Each request names them, because it runs
/// in a new session.
#[derive(Default)]
pub struct Place {
    catalog: Option<String>,
    database: Option<String>,
}

impl Place {
    /// Notes the effect of a statement that has succeeded. A dropped place is left, because all
    /// later requests would fail there.
    pub fn follow(&mut self, text: &str) {
        let current = AliasedCatalog::parse(self.catalog.as_deref().unwrap_or(DEFAULT_CATALOG));
        // After ``SET CATALOG `lake=lake@dev` ``, the name `lake` must not lead to main.
        let is_alias = |name: &str| current.alias == Some(name);
        let is_here = |name: &str| name.eq_ignore_ascii_case(current.catalog) || is_alias(name);
        match catalog_statement(text) {
            Ok(CatalogStatement::Use(name)) => {
                if name.catalog.as_deref().is_some_and(|catalog| !is_alias(catalog)) {
                    self.catalog = name.catalog;
                }
                self.database = Some(name.name);
            }
            Ok(CatalogStatement::SetCatalog(name)) if is_alias(&name) => self.database = None,
            Ok(CatalogStatement::SetCatalog(name)) => {
                *self = Self { catalog: Some(name), database: None };
            }
            Ok(CatalogStatement::DropDatabase(it))
                if it.name.catalog.as_deref().is_none_or(is_here) =>
            {
                self.database.take_if(|name| name.eq_ignore_ascii_case(&it.name.name));
            }
            Ok(CatalogStatement::DropCatalog(it)) if is_here(&it.name) => *self = Self::default(),
            _ => {}
        }
    }

    /// Returns the field `database` of a request.
    pub fn database(&self) -> String {
        match (&self.catalog, &self.database) {
            (None, database) => database.clone().unwrap_or_default(),
            (Some(catalog), Some(database)) => format!("{catalog}.{database}"),
            // The field cannot name a catalog alone, and every catalog has this database.
            (Some(catalog), None) => format!("{catalog}.information_schema"),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn cut(text: &str) -> Vec<String> {
        let show = |it: Statement| format!("{}{}", it.text, if it.is_vertical { "!" } else { "" });
        let mut script = Script::default();
        script.push(text).unwrap().into_iter().chain(script.finish()).map(show).collect()
    }

    #[test]
    fn an_argument_is_one_statement_and_may_end_with_a_backslash_and_g() {
        for text in ["a; b;", r"a '\G'", r"a 'open\G", r"a -- \G", ""] {
            assert_eq!(of_argument(text), whole(text));
        }
        assert_eq!(of_argument(r"a\g"), whole("a"));
        assert_eq!(of_argument(r"a\G; "), Statement { is_vertical: true, ..whole("a") });
    }

    #[test]
    fn statements_end_with_a_semicolon_or_a_backslash_and_g() {
        assert_eq!(cut(r"a; b\G c \g d\G;; e\Gf"), ["a", "b!", "c", "d!", "e!", "f"]);
        assert_eq!(cut("a\\G -- done"), ["a!"]);
        assert_eq!(cut("SELECT 5--1; b"), ["SELECT 5--1", "b"]);
    }

    #[test]
    fn strings_names_and_comments_end_no_statement() {
        for text in [
            r#"a '\G;' "\g;" `\G;` b"#,
            r"a 'it\'s; \G' b",
            "a /* \\G; */ -- \\G;\n # \\G;\n b",
            r"a /*! b; c\G */ d",
            r"a 'open\G",
        ] {
            assert_eq!(cut(text), [text]);
        }
    }

    #[test]
    fn a_statement_can_have_many_lines_and_a_limited_length() {
        let mut script = Script::default();
        assert_eq!(script.push("SELECT 'a;\r\n").unwrap(), []);
        assert!(!script.is_empty());
        assert_eq!(script.push("b'; -- c\r\n").unwrap(), [whole("SELECT 'a;\r\nb'")]);
        assert_eq!(script.finish(), None);
        assert!(script.push(&"x".repeat(TEXT_BYTES_MAX + 1)).is_err());
    }

    #[test]
    fn later_statements_run_in_the_chosen_place() {
        let mut place = Place::default();
        for (statement, wanted) in [
            ("USE shop", "shop"),
            ("SELECT 1", "shop"),
            ("DROP DATABASE lake.shop", "shop"),
            ("DROP DATABASE shop", ""),
            ("SET CATALOG lake", "lake.information_schema"),
            ("USE shop", "lake.shop"),
            ("USE sea.fish", "sea.fish"),
            ("DROP CATALOG sea", ""),
            ("SET CATALOG `lake=lake@dev`", "lake=lake@dev.information_schema"),
            ("USE lake.shop", "lake=lake@dev.shop"),
            ("SET CATALOG lake", "lake=lake@dev.information_schema"),
            ("USE shop", "lake=lake@dev.shop"),
            ("DROP DATABASE lake.shop", "lake=lake@dev.information_schema"),
            ("SET CATALOG `lake@main`", "lake@main.information_schema"),
        ] {
            place.follow(statement);
            assert_eq!(place.database(), wanted, "{statement}");
        }
    }

    #[test]
    fn a_script_can_choose_a_module() {
        assert_eq!(chosen_module("SET module = 'lease'").as_deref(), Some("lease"));
        assert_eq!(chosen_module("set @@MODULE = DEFAULT").as_deref(), Some(""));
        assert_eq!(chosen_module("SET other = 'lease'"), None);
    }

    #[test]
    fn settings_of_a_session_are_told_from_lasting_ones() {
        assert!(["SET a = 1", "SET a = DEFAULT", "SET ROLE r"].into_iter().all(changes_session));
        let lasting =
            ["SET GLOBAL a = 1", "SET @@global.a = 1", "SET DEFAULT ROLE r TO u", "USE a"];
        assert!(!lasting.into_iter().any(changes_session));
    }
}
