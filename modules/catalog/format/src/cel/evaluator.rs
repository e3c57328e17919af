//! Computes the value of a checked expression. All work and all memory cost steps.

use std::sync::Arc;

use super::grounds::Grounds;
use super::tree::{Access, Fold, Kind, Node};
use super::value::{self, Lazy, Value};
use super::{Error, ErrorKind, ITEM_STEPS, Result, Steps, functions};

/// The steps for an error after which the evaluation goes on.
const ERROR_STEPS: usize = 40;

pub(super) fn holds(root: &Node, document: &Lazy, steps: &mut Steps) -> Result<bool> {
    let document = document.get(steps)?;
    Evaluator { document, steps, locals: Vec::new(), grounds: None }.flag(root)
}

/// Returns the values that have decided the result of an expression.
pub(super) fn grounds(root: &Node, document: &Lazy, steps: &mut Steps) -> Result<String> {
    let (document, grounds) = (document.get(steps)?, Some(Grounds::default()));
    let mut evaluator = Evaluator { document, steps, locals: Vec::new(), grounds };
    evaluator.flag(root)?;
    evaluator.grounds.unwrap_or_default().text(steps)
}

struct Evaluator<'a> {
    document: &'a Value,
    steps: &'a mut Steps,
    /// The variables of the open loops, the outermost first.
    locals: Vec<Value>,
    /// The values that matter so far, if the caller wants to know them.
    grounds: Option<Grounds>,
}

impl Evaluator<'_> {
    fn flag(&mut self, node: &Node) -> Result<bool> {
        match self.of(node)? {
            Value::Bool(flag) => Ok(flag),
            other => Err(other.is_no("bool").at(node.at)),
        }
    }

    fn of(&mut self, node: &Node) -> Result<Value> {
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

    fn of_kind(&mut self, kind: &Kind) -> Result<Value> {
        self.steps.take(1)?;
        match kind {
            Kind::Literal(value) => Ok(value.clone()),
            Kind::Name(key) => {
                member(self.document, &Value::Text(key.clone()), Access::Needed, self.steps)
            }
            Kind::Local(depth) => Ok(self.locals[*depth].clone()),
            Kind::List(items) => {
                items.iter().map(|item| self.item(item)).collect::<Result<_>>().map(Value::List)
            }
            Kind::Map(entries) => self.map(entries),
            Kind::Member { of, key, access } => {
                member(&self.of(of)?, &self.of(key)?, *access, self.steps)
            }
            Kind::Call { name, arguments } => {
                match (*name, self.of(&arguments[0])?, arguments.get(1)) {
                    ("orValue", Value::Null, Some(default)) => self.of(default),
                    ("orValue", value, _) => Ok(value),
                    (_, only, None) => functions::call(name, &[only], self.steps),
                    (_, first, Some(last)) => {
                        functions::call(name, &[first, self.of(last)?], self.steps)
                    }
                }
            }
            Kind::Matches(text, pattern) => match self.of(text)? {
                Value::Text(text) => pattern.is_in(&text, self.steps).map(Value::Bool),
                other => Err(other.is_no("string")),
            },
            Kind::Chain { decisive, terms } => self.decide(*decisive, terms, Self::flag),
            Kind::Choice(parts) => {
                let chosen = if self.flag(&parts[0])? { &parts[1] } else { &parts[2] };
                self.of(chosen)
            }
            Kind::Loop { fold, over, variable, body } => {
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
                    (Fold::All, Ok(Value::Bool(false))) | (Fold::Exists, Ok(Value::Bool(true)))
                ) {
                    self.forget(first, self.mark());
                }
                result
            }
        }
    }

    /// Computes an item of a new list or map.
    fn item(&mut self, node: &Node) -> Result<Lazy> {
        self.steps.take(ITEM_STEPS)?;
        self.of(node).map(Lazy::of)
    }

    fn map(&mut self, nodes: &[(Node, Node)]) -> Result<Value> {
        let mut entries = Vec::with_capacity(nodes.len());
        for (key, value) in nodes {
            match self.of(key)? {
                Value::Text(name) if value::find(&entries, &name, self.steps)?.is_none() => {
                    entries.push((name, self.item(value)?));
                }
                _ => return Err(Error::new("the keys must be different strings").at(key.at)),
            }
        }
        Ok(Value::Map(entries.into()))
    }

    /// Returns `decisive` if one of the tests does. As CEL demands, the error of another test does
    /// not count then, whatever the order.
    fn decide<T>(
        &mut self,
        decisive: bool,
        items: &[T],
        test: impl Fn(&mut Self, &T) -> Result<bool>,
    ) -> Result<Value> {
        let (mut first_error, first) = (None, self.mark());
        for item in items {
            let own = self.mark();
            match test(self, item) {
                Ok(flag) if flag == decisive => {
                    self.forget(first, own);
                    return Ok(Value::Bool(decisive));
                }
                Ok(_) => {}
                Err(error) if error.kind == ErrorKind::Steps => return Err(error),
                Err(error) => {
                    self.steps.take(ERROR_STEPS)?;
                    first_error.get_or_insert(error);
                }
            }
        }
        first_error.map_or(Ok(Value::Bool(!decisive)), Err)
    }

    /// Returns the items of a list, or the keys of a map.
    fn range(&mut self, node: &Node) -> Result<Arc<[Lazy]>> {
        match self.of(node)? {
            Value::List(items) => Ok(items),
            Value::Map(entries) => {
                self.steps.take(ITEM_STEPS * entries.len())?;
                let keys = entries.iter().map(|(key, _)| Lazy::of(Value::Text(key.clone())));
                let rest = value::rest(&entries).cloned();
                Ok(keys.take(entries.len() - usize::from(rest.is_some())).chain(rest).collect())
            }
            other => Err(other.is_no("a list or a map").at(node.at)),
        }
    }

    fn fold(&mut self, fold: Fold, items: &[Lazy], body: &Node) -> Result<Value> {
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
            Fold::ExistsOne => Value::Bool(results.len() == 1),
            _ => Value::List(results.into()),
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

fn member(whole: &Value, key: &Value, access: Access, steps: &mut Steps) -> Result<Value> {
    let found = match (whole, key) {
        (Value::Map(entries), Value::Text(key)) => value::find(entries, key, steps)?,
        (Value::List(items), Value::Int(index)) => {
            usize::try_from(*index).ok().and_then(|index| items.get(index))
        }
        (Value::Null, _) if access != Access::Needed => None,
        (Value::Null, _) => {
            let error = Error::new("null has no members; test with == null first");
            return Err(Error { kind: ErrorKind::Null, ..error });
        }
        _ => return Err(functions::misuse("[]", [whole, key].map(Value::type_name))),
    };
    match (found.map(|found| found.get(steps)).transpose()?, access, key) {
        (found, Access::Tested, _) => Ok(Value::Bool(!matches!(found, None | Some(Value::Null)))),
        (Some(found), ..) => Ok(found.clone()),
        (None, Access::Optional, _) => Ok(Value::Null),
        (None, _, Value::Text(_)) => {
            Err(Error::new("the key is absent; test with has() or in first"))
        }
        (None, ..) => Err(Error::new("the list has no such item; test its size() first")),
    }
}
