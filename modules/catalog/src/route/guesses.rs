//! Tells users who write a statement as another system has it, or guess one, what to write here.

use catalog_iceberg::state::keys;
use catalog_iceberg::state::rules::expression::ROW_CHECK;
use quorate_guest::{Failure, Tokens, errors};
use quorate_sql::{Token, TokenKind, quote_ident, tokens};

use super::hints::lakes;
use crate::shared::sql::Scope;

/// Adds the right form to the failure of a statement that is a known guess.
pub fn corrected(scope: &Scope<'_>, text: &str, mut failure: Failure) -> Failure {
    let is_misread = [errors::SYNTAX, errors::UNSUPPORTED, errors::UNKNOWN_DATABASE];
    if is_misread.iter().any(|error| error.is(&failure))
        && let Some(advice) = advice(scope, text, &failure)
    {
        failure.message = format!("{}. {advice}", failure.message);
    }
    failure
}

fn advice(scope: &Scope<'_>, text: &str, failure: &Failure) -> Option<String> {
    let lake = quote_ident(&lakes(&scope.access()).next()?.name);
    let (all, is_syntax) = (tokens(text).ok()?, errors::SYNTAX.is(failure));
    let begins = |words| Tokens::new(text).accept(words);
    let after = |word: &str| all.windows(2).find(|two| two[0].is_word(word)).map(|two| two[1]);
    if let Some(name) = version_in(scope, &all).filter(|_| is_syntax || begins("USE")) {
        let name = quote_ident(&name);
        return Some(format!(
            "A branch or point in time is a catalog, whose name needs backticks: write \
             SET CATALOG {name}, or {name}.database"
        ));
    }
    Some(match all.first()? {
        first if first.is_word("OPTIMIZE") => {
            "For a compaction, write ALTER TABLE t EXECUTE rewrite_data_files()".to_owned()
        }
        first if first.is_word("UNDROP") => "Write RECOVER TABLE t".to_owned(),
        _ if begins("SHOW RULES") => "Write SHOW COMMIT RULES".to_owned(),
        first if first.is_word("VACUUM") => {
            "For a cleanup, write ALTER TABLE t EXECUTE expire_snapshots(), and then ALTER TABLE t \
             EXECUTE remove_orphan_files()"
                .to_owned()
        }
        _ if (begins("SHOW BRANCHES") || begins("SHOW TAGS"))
            && errors::UNSUPPORTED.is(failure) =>
        {
            format!("Write SHOW {} FROM {lake}", all[1].text.to_ascii_uppercase())
        }
        _ if after("BRANCH").is_some() && errors::UNKNOWN_DATABASE.is(failure) => {
            let is_main = after("INTO")?.value().eq_ignore_ascii_case("main");
            is_main.then(|| format!("Main has the name of its catalog: write INTO {lake}"))?
        }
        _ if begins("ALTER TABLE") && is_syntax => {
            after("ADD")?.is_any(&["CONSTRAINT", "CHECK"]).then(|| ROW_CHECK.to_owned())?
        }
        _ if is_syntax => {
            let place =
                all.iter().position(|it| it.is_any(&["BRANCH", "TAG"])).filter(|at| *at < 4)?;
            let name = all[place..].iter().take_while(|it| !it.is_any(&["ON", "INTO"]));
            let has_signs =
                name.map(|it| it.text).any(|it| it.starts_with(['-', '.', '/', ':', '+']));
            has_signs.then(|| "Put a name such as `feature/abc-1` in backticks".to_owned())?
        }
        _ => return None,
    })
}

/// Returns a name such as `lake@dev` that a statement has without backticks, or uses as a database.
fn version_in(scope: &Scope<'_>, all: &[Token<'_>]) -> Option<String> {
    let bare = all.windows(3).find(|it| it[0].kind == TokenKind::Word && it[1].text == "@");
    let name = match (bare, all) {
        (Some(parts), _) => parts.iter().map(|it| it.text).collect(),
        (None, [first, name]) if first.is_word("USE") => name.value().to_string(),
        _ => return None,
    };
    let catalog = keys::warehouse(scope.store, name.split_once('@')?.0)?;
    lakes(&scope.access()).any(|it| it.id == catalog.id).then_some(name)
}
