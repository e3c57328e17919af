//! Checks the names and types of an expression, and resolves the names.

use super::tree::{Access, ExpressionNode, Fold, NodeKind};
use super::types::{ExpressionType, ObjectMembers};
use super::value::{ExpressionValue, Text};
use super::{Error, Result, Steps, functions, shown, time};

/// The extent of a check.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Scrutiny {
    /// Names and types, for an expression that has passed the full check before.
    Types,
    /// Also the content of literals: patterns, times, zones, and words that never occur.
    Full,
}

pub(super) fn check(
    root: &mut ExpressionNode,
    members: ObjectMembers,
    scrutiny: Scrutiny,
) -> Result<()> {
    Checker { members, scrutiny, locals: Vec::new() }.expect(root, &ExpressionType::Bool)
}

struct Checker {
    members: ObjectMembers,
    scrutiny: Scrutiny,
    /// The variables of the open loops, the outermost first.
    locals: Vec<(Text, ExpressionType)>,
}

impl Checker {
    fn expect(&mut self, node: &mut ExpressionNode, wanted: &ExpressionType) -> Result<()> {
        let found = self.of(node)?;
        if found.fits(wanted) { Ok(()) } else { Err(misfit(wanted, &found).at(node.at)) }
    }

    fn of(&mut self, node: &mut ExpressionNode) -> Result<ExpressionType> {
        self.of_kind(&mut node.kind).map_err(|error| error.at(node.at))
    }

    fn of_kind(&mut self, kind: &mut NodeKind) -> Result<ExpressionType> {
        Ok(match kind {
            NodeKind::Literal(value) => value.to_type(),
            NodeKind::Name(name) => match self.locals.iter().rposition(|(local, _)| local.is(name))
            {
                Some(depth) => {
                    *kind = NodeKind::Local(depth);
                    self.of_kind(kind)?
                }
                None => resolve(self.members, name)?,
            },
            NodeKind::Local(depth) => self.locals[*depth].1.clone(),
            NodeKind::List(items) => ExpressionType::List(self.common(items)?.into()),
            NodeKind::Map(entries) => {
                entries
                    .iter_mut()
                    .try_for_each(|(key, _)| self.expect(key, &ExpressionType::TEXT))?;
                ExpressionType::Map(self.common(entries.iter_mut().map(|(_, value)| value))?.into())
            }
            NodeKind::Member { of, key, access } => self.member(of, key, access)?,
            NodeKind::Call { name, arguments } => {
                let types = arguments.iter_mut().map(|argument| self.of(argument));
                let types = types.collect::<Result<Vec<_>>>()?;
                let result = functions::result(name, &types).ok_or_else(|| {
                    functions::misuse(name, types.iter().map(ExpressionType::to_string))
                })?;
                if self.scrutiny == Scrutiny::Full {
                    literals(name, arguments, &types)?;
                }
                result
            }
            NodeKind::Matches(text, pattern) => {
                self.expect(text, &ExpressionType::TEXT)?;
                if self.scrutiny == Scrutiny::Full {
                    pattern.parsed(&mut Steps(usize::MAX))?;
                }
                ExpressionType::Bool
            }
            NodeKind::Chain { terms, .. } => {
                terms.iter_mut().try_for_each(|term| self.expect(term, &ExpressionType::Bool))?;
                ExpressionType::Bool
            }
            NodeKind::Choice(parts) => {
                self.expect(&mut parts[0], &ExpressionType::Bool)?;
                self.common(&mut parts[1..])?
            }
            NodeKind::Loop { fold, over, variable, body } => {
                let item = match self.of(over)? {
                    ExpressionType::Any => ExpressionType::Any.into(),
                    ExpressionType::List(item) => item,
                    ExpressionType::Map(_) => ExpressionType::TEXT.into(),
                    other => return Err(misfit("a list or a map", &other).at(over.at)),
                };
                self.locals.push((variable.clone(), ExpressionType::clone(&item)));
                let result = match fold {
                    Fold::Map => self.of(body).map(|mapped| ExpressionType::List(mapped.into())),
                    Fold::Filter => self
                        .expect(body, &ExpressionType::Bool)
                        .map(|()| ExpressionType::List(item)),
                    _ => self.expect(body, &ExpressionType::Bool).map(|()| ExpressionType::Bool),
                };
                self.locals.pop();
                result?
            }
        })
    }

    /// Returns the type that all nodes have.
    fn common<'a>(
        &mut self,
        nodes: impl IntoIterator<Item = &'a mut ExpressionNode>,
    ) -> Result<ExpressionType> {
        let mut common: Option<ExpressionType> = None;
        for node in nodes {
            let found = self.of(node)?;
            common = Some(match common {
                Some(all) => all.join(&found).ok_or_else(|| misfit(&all, &found).at(node.at))?,
                None => found,
            });
        }
        Ok(common.unwrap_or(ExpressionType::Any))
    }

    fn member(
        &mut self,
        of: &mut ExpressionNode,
        key: &mut ExpressionNode,
        access: &mut Access,
    ) -> Result<ExpressionType> {
        let mut whole = self.of(of)?;
        if let (ExpressionType::Optional(content), false) = (&whole, *access == Access::Tested) {
            (whole, *access) = (ExpressionType::clone(content), Access::Optional);
        }
        let index = self.of(key)?;
        let found = match (&whole, &mut key.kind) {
            (ExpressionType::Any, _) => ExpressionType::Any,
            (ExpressionType::Object(members), NodeKind::Literal(ExpressionValue::Text(name))) => {
                resolve(members, name)?
            }
            (ExpressionType::List(item), _) if index.fits(&ExpressionType::Int) => {
                ExpressionType::clone(item)
            }
            (ExpressionType::Map(item), _) if index.fits(&ExpressionType::TEXT) => {
                ExpressionType::clone(item)
            }
            _ => return Err(Error::new(format!("a value of type {whole} has no such member"))),
        };
        Ok(match access {
            Access::Needed => found,
            Access::Optional => ExpressionType::Optional(found.into()),
            Access::Tested => ExpressionType::Bool,
        })
    }
}

/// Replaces the name of a member by its key in the document. Returns the type of the member.
fn resolve(members: ObjectMembers, name: &mut Text) -> Result<ExpressionType> {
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
fn literals(name: &str, arguments: &[ExpressionNode], types: &[ExpressionType]) -> Result<()> {
    match (name, arguments, types) {
        ("==" | "!=" | "in", [left, right], [of_left, of_right]) => {
            words(left, of_right).and_then(|()| words(right, of_left))
        }
        (_, [ExpressionNode { kind: NodeKind::Literal(value), .. }], _) => {
            functions::call(name, std::slice::from_ref(value), &mut Steps(usize::MAX)).map(drop)
        }
        (_, [_, zone], [ExpressionType::Time, _]) => {
            zone.text().map_or(Ok(()), |it| time::zone(it).map(drop))
        }
        _ => Ok(()),
    }
}

/// Refuses a literal that no value of a type can equal. A misspelt word would switch a rule off.
fn words(node: &ExpressionNode, compared: &ExpressionType) -> Result<()> {
    match (&node.kind, compared) {
        (_, ExpressionType::List(item)) => words(node, item),
        (NodeKind::List(items), _) => items.iter().try_for_each(|item| words(item, compared)),
        (NodeKind::Literal(ExpressionValue::Text(word)), ExpressionType::Text(known @ [_, ..]))
            if !known.iter().any(|one| word.is(one)) =>
        {
            let text = format!("'{}' never occurs here, only {}", shown(word), known.join(", "));
            Err(Error::new(text).at(node.at))
        }
        _ => Ok(()),
    }
}

fn misfit(wanted: impl std::fmt::Display, found: &ExpressionType) -> Error {
    Error::new(format!("expected {wanted}, found {found}"))
}
