//! Computes the value of a checked expression. All work and all memory cost steps.

use std::sync::Arc;

use super::grounds::Grounds;
use super::tree::{Access, ExpressionNode, Fold, NodeKind};
use super::value::{self, ExpressionValue, Lazy};
use super::{Error, ErrorKind, ITEM_STEPS, Result, Steps, functions};

/// The steps for an error after which the evaluation goes on.
const ERROR_STEPS: usize = 40;

pub(super) fn holds(root: &ExpressionNode, document: &Lazy, steps: &mut Steps) -> Result<bool> {
    let document = document.get(steps)?;
    Evaluator { document, steps, locals: Vec::new(), grounds: None }.flag(root)
}

/// Returns the values that have decided the result of an expression.
pub(super) fn grounds(root: &ExpressionNode, document: &Lazy, steps: &mut Steps) -> Result<String> {
    let (document, grounds) = (document.get(steps)?, Some(Grounds::default()));
    let mut evaluator = Evaluator { document, steps, locals: Vec::new(), grounds };
    evaluator.flag(root)?;
    evaluator.grounds.unwrap_or_default().text(steps)
}

struct Evaluator<'a> {
    document: &'a ExpressionValue,
    steps: &'a mut Steps,
    /// The variables of the open loops, the outermost first.
    locals: Vec<ExpressionValue>,
    /// The values that matter so far, if the caller wants to know them.
    grounds: Option<Grounds>,
}

impl Evaluator<'_> {
    fn flag(&mut self, node: &ExpressionNode) -> Result<bool> {
        match self.of(node)? {
            ExpressionValue::Bool(flag) => Ok(flag),
            other => Err(other.is_no("bool").at(node.at)),
        }
    }

    fn of(&mut self, node: &ExpressionNode) -> Result<ExpressionValue> {
        let first = self.mark();
        let value = self.of_kind(&node.kind).map_err(|error| error.at(node.at))?;
        self.grounds.iter_mut().for_each(|grounds| grounds.note(node, &value, first));
        Ok(value)
    }

    /// Returns the number of grounds so far.
    fn mark(&self) -> usize {
        self.grounds.as_ref().map_or(0, |grounds| grounds.values.len())
    }

    /// Forgets the grounds between two marks.
    fn forget(&mut self, from: usize, to: usize) {
        self.grounds.iter_mut().for_each(|grounds| drop(grounds.values.drain(from..to)));
    }

    fn of_kind(&mut self, kind: &NodeKind) -> Result<ExpressionValue> {
        self.steps.take(1)?;
        match kind {
            NodeKind::Literal(value) => Ok(value.clone()),
            NodeKind::Name(key) => member(
                self.document,
                &ExpressionValue::Text(key.clone()),
                Access::Needed,
                self.steps,
            ),
            NodeKind::Local(depth) => Ok(self.locals[*depth].clone()),
            NodeKind::List(items) => items
                .iter()
                .map(|item| self.item(item))
                .collect::<Result<_>>()
                .map(ExpressionValue::List),
            NodeKind::Map(entries) => self.map(entries),
            NodeKind::Member { of, key, access } => {
                member(&self.of(of)?, &self.of(key)?, *access, self.steps)
            }
            NodeKind::Call { name, arguments } => {
                match (*name, self.of(&arguments[0])?, arguments.get(1)) {
                    ("orValue", ExpressionValue::Null, Some(default)) => self.of(default),
                    ("orValue", value, _) => Ok(value),
                    (_, only, None) => functions::call(name, &[only], self.steps),
                    (_, first, Some(last)) => {
                        functions::call(name, &[first, self.of(last)?], self.steps)
                    }
                }
            }
            NodeKind::Matches(text, pattern) => match self.of(text)? {
                ExpressionValue::Text(text) => {
                    pattern.is_in(&text, self.steps).map(ExpressionValue::Bool)
                }
                other => Err(other.is_no("string")),
            },
            NodeKind::Chain { decisive, terms } => self.decide(*decisive, terms, Self::flag),
            NodeKind::Choice(parts) => {
                let chosen = if self.flag(&parts[0])? { &parts[1] } else { &parts[2] };
                self.of(chosen)
            }
            NodeKind::Loop { fold, over, variable, body } => {
                let items = self.range(over)?;
                let first = self.mark();
                self.grounds
                    .iter_mut()
                    .for_each(|grounds| grounds.variables.push(variable.clone()));
                let result = self.fold(*fold, &items, body);
                self.grounds.iter_mut().for_each(|grounds| drop(grounds.variables.pop()));
                // The items matter only if a single one has decided.
                if !matches!(
                    (fold, &result),
                    (Fold::All, Ok(ExpressionValue::Bool(false)))
                        | (Fold::Exists, Ok(ExpressionValue::Bool(true)))
                ) {
                    self.forget(first, self.mark());
                }
                result
            }
        }
    }

    /// Computes an item of a new list or map.
    fn item(&mut self, node: &ExpressionNode) -> Result<Lazy> {
        self.steps.take(ITEM_STEPS)?;
        self.of(node).map(Lazy::of)
    }

    fn map(&mut self, nodes: &[(ExpressionNode, ExpressionNode)]) -> Result<ExpressionValue> {
        let mut entries = Vec::with_capacity(nodes.len());
        for (key, value) in nodes {
            match self.of(key)? {
                ExpressionValue::Text(name)
                    if value::find(&entries, &name, self.steps)?.is_none() =>
                {
                    entries.push((name, self.item(value)?));
                }
                _ => return Err(Error::new("the keys must be different strings").at(key.at)),
            }
        }
        Ok(ExpressionValue::Map(entries.into()))
    }

    /// Returns `decisive` if one of the tests does. As CEL demands, the error of another test does
    /// not count then, whatever the order.
    fn decide<T>(
        &mut self,
        decisive: bool,
        items: &[T],
        test: impl Fn(&mut Self, &T) -> Result<bool>,
    ) -> Result<ExpressionValue> {
        let (mut first_error, first) = (None, self.mark());
        for item in items {
            let own = self.mark();
            match test(self, item) {
                Ok(flag) if flag == decisive => {
                    self.forget(first, own);
                    return Ok(ExpressionValue::Bool(decisive));
                }
                Ok(_) => {}
                Err(error) if error.kind == ErrorKind::Steps => return Err(error),
                Err(error) => {
                    self.steps.take(ERROR_STEPS)?;
                    first_error.get_or_insert(error);
                }
            }
        }
        first_error.map_or(Ok(ExpressionValue::Bool(!decisive)), Err)
    }

    /// Returns the items of a list, or the keys of a map.
    fn range(&mut self, node: &ExpressionNode) -> Result<Arc<[Lazy]>> {
        match self.of(node)? {
            ExpressionValue::List(items) => Ok(items),
            ExpressionValue::Map(entries) => {
                self.steps.take(ITEM_STEPS * entries.len())?;
                let keys =
                    entries.iter().map(|(key, _)| Lazy::of(ExpressionValue::Text(key.clone())));
                let rest = value::rest(&entries).cloned();
                Ok(keys.take(entries.len() - usize::from(rest.is_some())).chain(rest).collect())
            }
            other => Err(other.is_no("a list or a map").at(node.at)),
        }
    }

    fn fold(
        &mut self,
        fold: Fold,
        items: &[Lazy],
        body: &ExpressionNode,
    ) -> Result<ExpressionValue> {
        let test = |this: &mut Self, item: &Lazy| this.with(item, |this| this.flag(body));
        if matches!(fold, Fold::All | Fold::Exists) {
            return self.decide(fold == Fold::Exists, items, test);
        }
        let mut results = Vec::new();
        for item in items {
            if fold == Fold::Map {
                results.push(self.with(item, |this| this.item(body))?);
            } else if test(self, item)? {
                self.steps.take(ITEM_STEPS)?;
                results.push(item.clone());
            }
        }
        Ok(match fold {
            Fold::ExistsOne => ExpressionValue::Bool(results.len() == 1),
            _ => ExpressionValue::List(results.into()),
        })
    }

    /// Runs the body of a loop for one item.
    fn with<T>(&mut self, item: &Lazy, body: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        self.locals.push(item.get(self.steps)?.clone());
        let result = body(self);
        self.locals.pop();
        result
    }
}

fn member(
    whole: &ExpressionValue,
    key: &ExpressionValue,
    access: Access,
    steps: &mut Steps,
) -> Result<ExpressionValue> {
    let found = match (whole, key) {
        (ExpressionValue::Map(entries), ExpressionValue::Text(key)) => {
            value::find(entries, key, steps)?
        }
        (ExpressionValue::List(items), ExpressionValue::Int(index)) => {
            usize::try_from(*index).ok().and_then(|index| items.get(index))
        }
        (ExpressionValue::Null, _) if access != Access::Needed => None,
        (ExpressionValue::Null, _) => {
            let error = Error::new("null has no members; test with == null first");
            return Err(Error { kind: ErrorKind::Null, ..error });
        }
        _ => return Err(functions::misuse("[]", [whole, key].map(ExpressionValue::type_name))),
    };
    match (found.map(|found| found.get(steps)).transpose()?, access, key) {
        (found, Access::Tested, _) => {
            Ok(ExpressionValue::Bool(!matches!(found, None | Some(ExpressionValue::Null))))
        }
        (Some(found), ..) => Ok(found.clone()),
        (None, Access::Optional, _) => Ok(ExpressionValue::Null),
        (None, _, ExpressionValue::Text(_)) => {
            Err(Error::new("the key is absent; test with has() or in first"))
        }
        (None, ..) => Err(Error::new("the list has no such item; test its size() first")),
    }
}
