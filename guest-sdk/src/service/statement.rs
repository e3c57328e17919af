//! Parses the statement `CALL name(value, name => value)`.

use quorate_wire::{Failure, errors};

use super::calls::{AnyCall, Dispatcher};
use super::json::{Json, Members};
use super::number::whole;
use crate::Tokens;

/// Returns the call that a statement names, and its arguments.
pub(super) fn parse<'s, C: AnyCall>(
    service: &'s Dispatcher<C>,
    text: &str,
) -> Result<(&'s C, Members), Failure> {
    let mut tokens = Tokens::new(text);
    tokens.expect("CALL")?;
    let call = service.find(&tokens.name()?, str::eq_ignore_ascii_case)?;
    let mut members = Members::default();
    if tokens.accept("(") && !tokens.accept(")") {
        for position in 0..=call.argument_names().len() {
            let (name, value) = argument(&mut tokens, call, position)?;
            if members.0.insert(name.clone(), value).is_some() {
                let message = format!("the argument '{name}' is given twice");
                return Err(Failure::of(errors::INVALID_ARGUMENT, message));
            }
            if !tokens.accept(",") {
                break;
            }
        }
        tokens.expect(")")?;
    }
    tokens.end()?;
    Ok((call, members))
}

/// Takes an argument. An unknown name is refused later, as it is in JSON.
fn argument(
    tokens: &mut Tokens<'_>,
    call: &impl AnyCall,
    position: usize,
) -> Result<(String, Json), Failure> {
    let (mut ahead, names) = (tokens.clone(), call.argument_names());
    let name = match (ahead.name(), ahead.accept("=>"), names.get(position)) {
        (Ok(name), true, _) => {
            *tokens = ahead;
            name
        }
        (_, _, Some(argument)) => (*argument).to_owned(),
        (_, _, None) => {
            return Err(tokens.error(&format!("{} has no further argument", call.name())));
        }
    };
    let literal = literal(tokens)?;
    Ok(match names.iter().position(|known| known.eq_ignore_ascii_case(&name)) {
        Some(known) => (names[known].to_owned(), call.json_of_literal(known, literal)),
        None => (name, literal),
    })
}

fn literal(tokens: &mut Tokens<'_>) -> Result<Json, Failure> {
    for (word, json) in [("NULL", Json::Null), ("TRUE", true.into()), ("FALSE", false.into())] {
        if tokens.accept(word) {
            return Ok(json);
        }
    }
    if let Ok(text) = tokens.string() {
        return Ok(text.into());
    }
    let digits: String = tokens.number()?;
    // JSON has no `+7` and no `007`.
    let whole = whole(digits.trim_start_matches('+')).and_then(serde_json::Number::from_i128);
    Ok(whole.or_else(|| digits.parse().ok()).map_or_else(|| digits.into(), Json::Number))
}
