//! Parses a query, within limits.

mod chains;

use std::borrow::Cow;
use std::str::CharIndices;
use std::thread;

use quorate_wire::{Failure, errors};
use sqlparser::ast::{Query, Statement};
use sqlparser::dialect::MySqlDialect;
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Location, Token, TokenWithSpan, Tokenizer};

use super::{OPERATORS_MAX, SELECTS_MAX, failure};

/// The maximum nesting depth of parentheses and subqueries.
const NESTING_MAX: usize = 64;
/// The maximum nesting depth of queries that begin with `((`. The parser first takes `((SELECT ..`
/// in a FROM for a subquery, and reads it again if it is a join. So each level can double the time.
const DOUBLED_MAX: usize = 8;
/// The maximum length of a statement that is processed on the calling thread, in bytes. The syntax
/// tree of a longer statement may be too deep for an ordinary stack.
const PLAIN_SQL_BYTES: usize = 512;
/// The stack of the thread for a longer statement: 32 KiB for each allowed operator.
const STACK_BYTES: usize = OPERATORS_MAX * 32 * 1024;
/// The approximate memory of tokens and syntax tree, in bytes: for each token, for each byte
/// between tokens, and for each byte of the statement.
const TOKEN_BYTES: usize = 256;
const BLANK_BYTES: usize = 128;
const TEXT_COPIES: usize = 8;

/// A parsed query, and the texts that label its result columns.
pub(super) struct Parsed {
    pub(super) query: Box<Query>,
    /// The items of the first select list after any WITH clause, as the client wrote them.
    pub(super) texts: Vec<String>,
}

/// Runs `work`, which processes the syntax tree of `sql`, on a thread with a large enough stack.
/// For a short statement, that is the calling thread. Fails if a new thread cannot be started.
pub(super) fn with_stack<T: Send>(
    sql: &str,
    work: impl FnOnce() -> Result<T, Failure> + Send,
) -> Result<T, Failure> {
    if sql.len() <= PLAIN_SQL_BYTES {
        return work();
    }
    let refused = |what: &str| {
        Failure::of(errors::NO_THREAD, format!("cannot start a thread for a long query: {what}"))
    };
    thread::scope(|scope| {
        let builder = thread::Builder::new().name("query".into()).stack_size(STACK_BYTES);
        let worker = builder.spawn_scoped(scope, work).map_err(|e| refused(&e.to_string()))?;
        worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// Returns the approximate memory that parsing `sql` needs, in bytes. Fails if the text is longer
/// than any statement may be.
pub(super) fn memory(sql: &str) -> Result<usize, Failure> {
    if sql.len() <= PLAIN_SQL_BYTES {
        return Ok(sql.len() * TOKEN_BYTES);
    }
    let tokens = quorate_sql::tokens(sql).map_err(|error| failure::syntax(&error.reason))?;
    let blanks = sql.len() - tokens.iter().map(|token| token.text.len()).sum::<usize>();
    Ok(tokens.len() * TOKEN_BYTES + blanks * BLANK_BYTES + sql.len() * TEXT_COPIES)
}

/// Parses one query: `SELECT`, `WITH` or `VALUES`, with or without parentheses.
///
/// With `pipes_concatenate`, `||` concatenates strings. Otherwise it means OR and has the
/// precedence of OR.
pub(super) fn query(sql: &str, pipes_concatenate: bool) -> Result<Parsed, Failure> {
    let plain = without_comments(sql)?;
    let (dialect, sql) = (MySqlDialect {}, plain.as_ref());
    let mut tokens = Tokenizer::new(&dialect, sql)
        .tokenize_with_location()
        .map_err(|error| failure::syntax(&error.to_string()))?;
    let texts = select_list(sql, &tokens);
    if !pipes_concatenate {
        let pipes = tokens.iter_mut().filter(|token| token.token == Token::StringConcat);
        pipes.for_each(|token| token.token = Token::make_keyword("OR"));
    }
    let (tokens, grouped_selects) = chains::grouped(tokens);
    bound(&tokens, grouped_selects)?;
    let mut parser =
        Parser::new(&dialect).with_recursion_limit(NESTING_MAX).with_tokens_with_locations(tokens);
    let statement = parser.parse_statement().map_err(|error| refusal(&error))?;
    while parser.consume_token(&Token::SemiColon) {}
    let rest = parser.peek_token();
    if rest.token != Token::EOF {
        let Location { line, column } = rest.span.start;
        return Err(failure::syntax(&format!(
            "unexpected '{}' at line {line}, column {column}",
            rest.token
        )));
    }
    match statement {
        Statement::Query(query) => Ok(Parsed { query, texts }),
        _ => Err(failure::unsupported("another statement than SELECT, WITH or VALUES")),
    }
}

/// Returns a query with blanks in place of its comments, if one of them may begin with `--`. The
/// parser, unlike MySQL, takes `--` for two operators before a control character and at the end.
/// A no-break space becomes a blank too, as in all other statements. The parser would take it for
/// a letter.
fn without_comments(sql: &str) -> Result<Cow<'_, str>, Failure> {
    if !sql.contains("--") && !sql.contains(|c: char| c.is_whitespace() && !c.is_ascii()) {
        return Ok(Cow::Borrowed(sql));
    }
    let tokens = quorate_sql::tokens(sql).map_err(|error| failure::syntax(&error.reason))?;
    let (mut plain, mut at) = (String::with_capacity(sql.len()), 0);
    let blank = |c: char| if c == '\n' { c } else { ' ' };
    for token in tokens {
        let gap = &sql[at..token.start];
        // A blank would turn two minus signs into a comment.
        if plain.ends_with("--") {
            plain.push_str(gap);
        } else {
            plain.extend(gap.chars().map(blank));
        }
        plain.push_str(token.text);
        at = token.end();
    }
    Ok(Cow::Owned(plain))
}

fn refusal(error: &ParserError) -> Failure {
    match error {
        ParserError::TokenizerError(text) | ParserError::ParserError(text) => {
            // The parser's messages look like `Expected: .., found: x at Line: 1, Column: 8`.
            failure::syntax(
                &text.replace(" at Line: ", " at line ").replace(", Column: ", ", column "),
            )
        }
        ParserError::RecursionLimitExceeded => {
            failure::syntax(&format!("the query is nested more than {NESTING_MAX} levels deep"))
        }
    }
}

/// Refuses queries whose tree would be too deep or that would need too many intermediate tables.
/// Operators of one chain nest in each other; operators on two sides of a comma do not. The
/// `grouped_selects` of long chains of UNION do not nest either.
fn bound(tokens: &[TokenWithSpan], grouped_selects: usize) -> Result<(), Failure> {
    let mut selects = 0;
    // The number of operators since the last comma for each open parenthesis, and their sum.
    let (mut chains, mut depth) = (vec![0], 0);
    for token in tokens {
        match &token.token {
            Token::LParen => chains.push(0),
            Token::RParen | Token::Comma => {
                depth -= chains.pop().unwrap_or(0);
                if token.token == Token::Comma || chains.is_empty() {
                    chains.push(0);
                }
            }
            token if nests(token) => {
                depth += 1;
                if let Some(chain) = chains.last_mut() {
                    *chain += 1;
                }
            }
            _ => {}
        }
        if matches!(&token.token, Token::Word(word) if word.keyword == Keyword::SELECT) {
            selects += 1;
        }
        if depth > OPERATORS_MAX {
            return Err(failure::syntax(&format!(
                "the query has an expression with more than {OPERATORS_MAX} operators; put \
                 parts of it in parentheses, or split the query"
            )));
        }
    }
    if selects > SELECTS_MAX + grouped_selects {
        return Err(failure::syntax(&format!(
            "the query contains more than {SELECTS_MAX} SELECTs outside of long chains of UNION; \
             split it"
        )));
    }
    bound_doubled(tokens)
}

/// Refuses queries that nest more than [`DOUBLED_MAX`] queries that begin with `((`.
fn bound_doubled(tokens: &[TokenWithSpan]) -> Result<(), Failure> {
    use Keyword::{SELECT, TABLE, VALUES, WITH};
    // For each open parenthesis, whether it is the second one of `((` before a query.
    let mut open: Vec<bool> = Vec::new();
    let (mut doubled, mut parentheses) = (0, 0);
    for token in tokens {
        match &token.token {
            Token::Whitespace(_) => continue,
            Token::LParen => {
                open.push(false);
                parentheses += 1;
                continue;
            }
            Token::RParen => doubled -= usize::from(open.pop() == Some(true)),
            _ if parentheses > 1 && is_keyword(token, &[SELECT, TABLE, VALUES, WITH]) => {
                if let Some(last) = open.last_mut() {
                    *last = true;
                    doubled += 1;
                }
            }
            _ => {}
        }
        parentheses = 0;
        if doubled > DOUBLED_MAX {
            let reason = format!(
                "the query nests more than {DOUBLED_MAX} subqueries in double parentheses; remove \
                 superfluous ones"
            );
            return Err(failure::syntax(&reason));
        }
    }
    Ok(())
}

/// Returns whether a token can nest one expression, query or join in another.
fn nests(token: &Token) -> bool {
    use Keyword::{AS, ASC, DESC, ELSE, FALSE, NULL, NoKeyword, THEN, TRUE, WHEN};
    match token {
        // The parser recurses, or builds a subtree, for many keywords that are not operators.
        Token::Word(word) => !matches!(
            word.keyword,
            NoKeyword | AS | WHEN | THEN | ELSE | NULL | TRUE | FALSE | ASC | DESC
        ),
        Token::Whitespace(_)
        | Token::Period
        | Token::Number(..)
        | Token::SemiColon
        | Token::EOF
        | Token::SingleQuotedString(_)
        | Token::DoubleQuotedString(_)
        | Token::Placeholder(_)
        | Token::HexStringLiteral(_) => false,
        _ => true,
    }
}

/// Returns the source text of each item of the first select list after any WITH clause. MySQL uses
/// it as column label.
fn select_list(sql: &str, tokens: &[TokenWithSpan]) -> Vec<String> {
    let mut texts = Vec::new();
    let mut rest = tokens.iter();
    // After WITH, the first SELECT is the first one outside of all parentheses.
    let with = rest.clone().find(|token| !matches!(token.token, Token::Whitespace(_)));
    let with = with.is_some_and(|token| is_keyword(token, &[Keyword::WITH]));
    let mut outside = 0_i32;
    for token in rest.by_ref() {
        match token.token {
            Token::LParen => outside += 1,
            Token::RParen => outside -= 1,
            _ if is_keyword(token, &[Keyword::SELECT]) && (!with || outside == 0) => break,
            _ => {}
        }
    }
    let mut offsets = Offsets { rest: sql.char_indices(), at: Location::new(1, 1) };
    let (mut depth, mut first, mut last): (usize, Option<Location>, Option<Location>) =
        (0, None, None);
    loop {
        let token = rest.next();
        let ends = token.is_none_or(|token| {
            depth == 0
                && (matches!(token.token, Token::EOF | Token::SemiColon | Token::RParen)
                    || is_keyword(token, &AFTER_LIST))
        });
        let comma = token.is_some_and(|token| depth == 0 && token.token == Token::Comma);
        if ends || comma {
            let text = first
                .zip(last)
                .map_or("", |(first, last)| &sql[offsets.offset(first)..offsets.offset(last)]);
            texts.push(text.to_owned());
            (first, last) = (None, None);
        }
        let Some(token) = token.filter(|_| !ends) else { return texts };
        match token.token {
            Token::LParen => depth += 1,
            Token::RParen => depth = depth.saturating_sub(1),
            _ => {}
        }
        let modifier = first.is_none() && is_keyword(token, &MODIFIERS);
        if !comma && !modifier && !matches!(token.token, Token::Whitespace(_)) {
            first.get_or_insert(token.span.start);
            last = Some(token.span.end);
        }
    }
}

/// The keywords that end a select list.
const AFTER_LIST: [Keyword; 13] = {
    use Keyword::*;
    [FROM, INTO, WHERE, GROUP, HAVING, WINDOW, ORDER, LIMIT, UNION, EXCEPT, INTERSECT, MINUS, FOR]
};

/// The keywords that can stand between SELECT and its list.
const MODIFIERS: [Keyword; 10] = [
    Keyword::DISTINCT,
    Keyword::DISTINCTROW,
    Keyword::ALL,
    Keyword::HIGH_PRIORITY,
    Keyword::STRAIGHT_JOIN,
    Keyword::SQL_SMALL_RESULT,
    Keyword::SQL_BIG_RESULT,
    Keyword::SQL_BUFFER_RESULT,
    Keyword::SQL_NO_CACHE,
    Keyword::SQL_CALC_FOUND_ROWS,
];

fn is_keyword(token: &TokenWithSpan, keywords: &[Keyword]) -> bool {
    matches!(&token.token, Token::Word(word)
        if word.quote_style.is_none() && keywords.contains(&word.keyword))
}

/// Converts locations to byte offsets. Each location must be at or after the previous one.
struct Offsets<'a> {
    rest: CharIndices<'a>,
    /// The location of the next character in `rest`.
    at: Location,
}

impl Offsets<'_> {
    fn offset(&mut self, wanted: Location) -> usize {
        while self.at < wanted {
            match self.rest.next() {
                Some((_, '\n')) => self.at = Location::new(self.at.line + 1, 1),
                Some(_) => self.at.column += 1,
                None => break,
            }
        }
        self.rest.offset()
    }
}
