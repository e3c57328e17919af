//! Makes long chains of OR, AND and UNION shallow, by putting groups of their terms in parentheses.
//!
//! The parser builds a tree as deep as a chain is long, and everything that visits the tree
//! recurses. So this works on tokens: a deep tree never exists. A term is put into a group only if
//! it stands between two operators of the same kind, because then its ends are known without
//! parsing. The operators are associative, so the meaning stays the same.

use std::ops::Range;

use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::is_keyword;

/// The maximum number of terms and groups in a group. Shorter chains stay as they are.
const GROUP_MAX: usize = 16;

/// The keywords that end an expression, apart from the operators of chains.
const ENDS: [Keyword; 22] = {
    use Keyword::*;
    [
        SELECT, FROM, JOIN, ON, USING, WHERE, GROUP, HAVING, WINDOW, QUALIFY, ORDER, LIMIT, OFFSET,
        UNION, EXCEPT, INTERSECT, MINUS, CASE, WHEN, THEN, ELSE, END,
    ]
};
/// The keywords that end a chain of UNION.
const QUERY_ENDS: [Keyword; 7] = {
    use Keyword::*;
    [EXCEPT, INTERSECT, MINUS, ORDER, LIMIT, OFFSET, FOR]
};

/// The positions of the tokens of each operator in a chain.
type Chain = Vec<Range<usize>>;

/// The chains that are being read inside one pair of parentheses.
#[derive(Default)]
struct Level {
    ors: Chain,
    ands: Chain,
    unions: Chain,
    /// True if `unions` are `UNION ALL`.
    all: bool,
    /// The number of `BETWEEN` whose `AND` has not come yet.
    betweens: usize,
}

/// The parentheses that are added.
struct Groups<'a> {
    tokens: &'a [TokenWithSpan],
    /// Each parenthesis, with the position of the token before which it belongs.
    added: Vec<(usize, Token)>,
    /// The number of grouped terms that begin with SELECT.
    selects: usize,
}

/// Returns the tokens with the groups, and the number of SELECTs that are terms in a group.
pub(super) fn grouped(tokens: Vec<TokenWithSpan>) -> (Vec<TokenWithSpan>, usize) {
    let mut groups = Groups { tokens: &tokens, added: Vec::new(), selects: 0 };
    let (mut level, mut outer) = (Level::default(), Vec::new());
    for (at, token) in tokens.iter().enumerate() {
        match token.token {
            Token::LParen => outer.push(std::mem::take(&mut level)),
            Token::RParen => {
                groups.end_level(std::mem::replace(&mut level, outer.pop().unwrap_or_default()));
            }
            _ => groups.read(&mut level, at),
        }
    }
    groups.end_level(level);
    let Groups { mut added, selects, .. } = groups;
    if added.is_empty() {
        return (tokens, selects);
    }
    added.sort_by_key(|(at, _)| *at);
    let mut all = Vec::with_capacity(tokens.len() + added.len());
    let mut added = added.into_iter().peekable();
    for (at, token) in tokens.into_iter().enumerate() {
        while let Some((_, parenthesis)) = added.next_if(|(before, _)| *before == at) {
            all.push(TokenWithSpan::new(parenthesis, token.span));
        }
        all.push(token);
    }
    (all, selects)
}

impl Groups<'_> {
    /// Continues or ends the chains of a level with the token at `at`.
    fn read(&mut self, level: &mut Level, at: usize) {
        let token = &self.tokens[at];
        // After a point, a keyword is a name.
        if at > 0 && self.tokens[at - 1].token == Token::Period {
            return;
        }
        let is = |keyword| is_keyword(token, &[keyword]);
        if is(Keyword::BETWEEN) {
            level.betweens += 1;
        } else if is(Keyword::AND) && level.betweens > 0 {
            level.betweens -= 1;
        } else if is(Keyword::AND) {
            level.ands.push(at..at + 1);
        } else if is(Keyword::OR) {
            self.end(&mut level.ands);
            level.ors.push(at..at + 1);
        } else if is(Keyword::XOR)
            || is_keyword(token, &ENDS)
            || matches!(token.token, Token::Comma | Token::SemiColon | Token::Assignment)
        {
            self.end(&mut level.ands);
            self.end(&mut level.ors);
        }
        if is(Keyword::UNION) {
            let next = (at + 1..self.tokens.len())
                .find(|next| !matches!(self.tokens[*next].token, Token::Whitespace(_)))
                .filter(|next| is_keyword(&self.tokens[*next], &[Keyword::ALL, Keyword::DISTINCT]));
            let all = next.is_some_and(|next| is_keyword(&self.tokens[next], &[Keyword::ALL]));
            if std::mem::replace(&mut level.all, all) != all {
                self.end(&mut level.unions);
            }
            level.unions.push(at..next.unwrap_or(at) + 1);
        } else if is_keyword(token, &QUERY_ENDS) {
            self.end(&mut level.unions);
        }
    }

    fn end_level(&mut self, level: Level) {
        for mut chain in [level.ands, level.ors, level.unions] {
            self.end(&mut chain);
        }
    }

    /// Groups the terms between the operators of a long chain, and empties the chain.
    fn end(&mut self, chain: &mut Chain) {
        if chain.len() > GROUP_MAX {
            let terms: Vec<_> = chain.windows(2).map(|pair| pair[0].end..pair[1].start).collect();
            let is_filler =
                |it: &&TokenWithSpan| matches!(it.token, Token::Whitespace(_) | Token::LParen);
            let first =
                |term: &Range<usize>| self.tokens[term.clone()].iter().find(|it| !is_filler(it));
            let is_union = is_keyword(&self.tokens[chain[0].start], &[Keyword::UNION]);
            let selects =
                terms.iter().filter_map(first).filter(|it| is_keyword(it, &[Keyword::SELECT]));
            self.selects += if is_union { selects.count() } else { 0 };
            self.group(&terms);
        }
        chain.clear();
    }

    /// Puts terms in parentheses. Each recursion divides their number by [`GROUP_MAX`].
    fn group(&mut self, terms: &[Range<usize>]) {
        let [first, .., last] = terms else { return };
        self.added.extend([(first.start, Token::LParen), (last.end, Token::RParen)]);
        if terms.len() > GROUP_MAX {
            terms.chunks(terms.len().div_ceil(GROUP_MAX)).for_each(|part| self.group(part));
        }
    }
}
