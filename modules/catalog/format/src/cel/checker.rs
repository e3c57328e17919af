//! Checks the names and types of an expression, and resolves the names.

use super::tree::{Access, Fold, Kind, Node};
use super::types::{Members, Type};
use super::value::{Text, Value};
use super::{Error, Result, Steps, functions, shown, time};

/// The extent of a check.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Scrutiny {
    /// Names and types, for an expression that has passed the full check before.
    Types,
    /// Also the content of literals: patterns, times, zones, and words that never occur.
    Full,
}

pub(super) fn check(root: &mut Node, members: Members, scrutiny: Scrutiny) -> Result<()> {
    Checker { members, scrutiny, locals: Vec::new() }.expect(root, &Type::Bool)
}

struct Checker {
    members: Members,
    scrutiny: Scrutiny,
    /// The variables of the open loops, the outermost first.
    locals: Vec<(Text, Type)>,
}

impl Checker {
    fn expect(&mut self, node: &mut Node, wanted: &Type) -> Result<()> {
        let found = self.of(node)?;
        if found.fits(wanted) { Ok(()) } else { Err(misfit(wanted, &found).at(node.at)) }
    }

    fn of(&mut self, node: &mut Node) -> Result<Type> {
        self.of_kind(&mut node.kind).map_err(|error| error.at(node.at))
    }

    fn of_kind(&mut self, kind: &mut Kind) -> Result<Type> {
        Ok(match kind {
            Kind::Literal(value) => value.to_type(),
            Kind::Name(name) => match self.locals.iter().rposition(|(local, _)| local.is(name)) {
                Some(depth) => {
                    *kind = Kind::Local(depth);
                    self.of_kind(kind)?
                }
                None => resolve(self.members, name)?,
            },
            Kind::Local(depth) => self.locals[*depth].1.clone(),
            Kind::List(items) => Type::List(self.common(items)?.into()),
            Kind::Map(entries) => {
                entries.iter_mut().try_for_each(|(key, _)| self.expect(key, &Type::TEXT))?;
                Type::Map(self.common(entries.iter_mut().map(|(_, value)| value))?.into())
            }
            Kind::Member { of, key, access } => self.member(of, key, access)?,
            Kind::Call { name, arguments } => {
                let types = arguments.iter_mut().map(|argument| self.of(argument));
                let types = types.collect::<Result<Vec<_>>>()?;
                let result = functions::result(name, &types)
                    .ok_or_else(|| functions::misuse(name, types.iter().map(Type::to_string)))?;
                if self.scrutiny == Scrutiny::Full {
                    literals(name, arguments, &types)?;
                }
                result
            }
            Kind::Matches(text, pattern) => {
                self.expect(text, &Type::TEXT)?;
                if self.scrutiny == Scrutiny::Full {
                    pattern.parsed(&mut Steps(usize::MAX))?;
                }
                Type::Bool
            }
            Kind::Chain { terms, .. } => {
                terms.iter_mut().try_for_each(|term| self.expect(term, &Type::Bool))?;
                Type::Bool
            }
            Kind::Choice(parts) => {
                self.expect(&mut parts[0], &Type::Bool)?;
                self.common(&mut parts[1..])?
            }
            Kind::Loop { fold, over, variable, body } => {
                let item = match self.of(over)? {
                    Type::Any => Type::Any.into(),
                    Type::List(item) => item,
                    Type::Map(_) => Type::TEXT.into(),
                    other => return Err(misfit("a list or a map", &other).at(over.at)),
                };
                self.locals.push((variable.clone(), Type::clone(&item)));
                let result = match fold {
                    Fold::Map => self.of(body).map(|mapped| Type::List(mapped.into())),
                    Fold::Filter => self.expect(body, &Type::Bool).map(|()| Type::List(item)),
                    _ => self.expect(body, &Type::Bool).map(|()| Type::Bool),
                };
                self.locals.pop();
                result?
            }
        })
    }

    /// Returns the type that all nodes have.
    fn common<'a>(&mut self, nodes: impl IntoIterator<Item = &'a mut Node>) -> Result<Type> {
        let mut common: Option<Type> = None;
        for node in nodes {
            let found = self.of(node)?;
            common = Some(match common {
                Some(all) => all.join(&found).ok_or_else(|| misfit(&all, &found).at(node.at))?,
                None => found,
            });
        }
        Ok(common.unwrap_or(Type::Any))
    }

    fn member(&mut self, of: &mut Node, key: &mut Node, access: &mut Access) -> Result<Type> {
        let mut whole = self.of(of)?;
        if let (Type::Optional(content), false) = (&whole, *access == Access::Tested) {
            (whole, *access) = (Type::clone(content), Access::Optional);
        }
        let index = self.of(key)?;
        let found = match (&whole, &mut key.kind) {
            (Type::Any, _) => Type::Any,
            (Type::Object(members), Kind::Literal(Value::Text(name))) => resolve(members, name)?,
            (Type::List(item), _) if index.fits(&Type::Int) => Type::clone(item),
            (Type::Map(item), _) if index.fits(&Type::TEXT) => Type::clone(item),
            _ => return Err(Error::new(format!("a value of type {whole} has no such member"))),
        };
        Ok(match access {
            Access::Needed => found,
            Access::Optional => Type::Optional(found.into()),
            Access::Tested => Type::Bool,
        })
    }
}

/// Replaces the name of a member by its key in the document. Returns the type of the member.
fn resolve(members: Members, name: &mut Text) -> Result<Type> {
    let written: &str = name;
    let is_same = |(a, b)| a == b || (a, b) == (b'-', b'_');
    let is_named =
        |key: &str| key.len() == written.len() && key.bytes().zip(written.bytes()).all(is_same);
    let Some((key, shape)) = members.iter().find(|(key, _)| is_named(key)) else {
        let known: Vec<_> = members.iter().map(|(key, _)| key.replace('-', "_")).collect();
        let known = known.join(", ");
        let error = Error::new(format!("unknown name '{}'; here are {known}", shown(name)));
        return Err(Error { kind: super::ErrorKind::Name, ..error });
    };
    if !name.is(key) {
        *name = Text::from(*key);
    }
    Ok(shape.into())
}

/// Checks the literal strings among the arguments of a call.
fn literals(name: &str, arguments: &[Node], types: &[Type]) -> Result<()> {
    match (name, arguments, types) {
        ("==" | "!=" | "in", [left, right], [of_left, of_right]) => {
            words(left, of_right).and_then(|()| words(right, of_left))
        }
        (_, [Node { kind: Kind::Literal(value), .. }], _) => {
            functions::call(name, std::slice::from_ref(value), &mut Steps(usize::MAX)).map(drop)
        }
        (_, [_, zone], [Type::Time, _]) => {
            zone.text().map_or(Ok(()), |it| time::zone(it).map(drop))
        }
        _ => Ok(()),
    }
}

/// Refuses a literal that no value of a type can equal. A misspelt word would switch a rule off.
fn words(node: &Node, compared: &Type) -> Result<()> {
    match (&node.kind, compared) {
        (_, Type::List(item)) => words(node, item),
        (Kind::List(items), _) => items.iter().try_for_each(|item| words(item, compared)),
        (Kind::Literal(Value::Text(word)), Type::Text(known @ [_, ..]))
            if !known.iter().any(|one| word.is(one)) =>
        {
            let text = format!("'{}' never occurs here, only {}", shown(word), known.join(", "));
            Err(Error::new(text).at(node.at))
        }
        _ => Ok(()),
    }
}

fn misfit(wanted: impl std::fmt::Display, found: &Type) -> Error {
    Error::new(format!("expected {wanted}, found {found}"))
}
