//! The values that explain the result of an expression, such as `lost_rows = 4200`.

use super::tree::{Access, Kind, Node};
use super::value::{Text, Value};
use super::{Result, Steps, shown};
use crate::shared::calendar::timestamp_text;

/// The number of values in an explanation, and of the items that a list shows.
const VALUES_MAX: usize = 8;
const ITEMS_MAX: usize = 5;

/// The values that an evaluation has read.
#[derive(Default)]
pub(super) struct Grounds {
    /// Each value with its path, such as `after.name`.
    pub values: Vec<(String, Value)>,
    /// The names of the variables of the open loops, the outermost first.
    pub variables: Vec<Text>,
}

impl Grounds {
    /// Notes the value of a node that is a path. The path replaces its own beginning, which is
    /// among the values from `first` on.
    pub fn note(&mut self, node: &Node, value: &Value, first: usize) {
        if let Some(path) = self.path(node) {
            self.values.truncate(first);
            self.values.push((path, value.clone()));
        }
    }

    fn path(&self, node: &Node) -> Option<String> {
        Some(match &node.kind {
            Kind::Name(key) => key.replace('-', "_"),
            Kind::Local(depth) => self.variables[*depth].to_string(),
            Kind::Member { of, key, access } => {
                let (of, key) = (self.path(of)?, shown(key.text()?));
                let path = match key.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') {
                    true => format!("{of}.{key}"),
                    false => format!("{of}['{key}']"),
                };
                if *access == Access::Tested { format!("has({path})") } else { path }
            }
            _ => return None,
        })
    }

    /// Lists the first values that are short enough to show.
    pub fn text(&self, steps: &mut Steps) -> Result<String> {
        let mut all = Vec::new();
        for (path, value) in &self.values {
            let one = literal(value, steps)?.map(|value| format!("{path} = {value}"));
            all.extend(one.filter(|one| !all.contains(one)));
            if all.len() == VALUES_MAX {
                break;
            }
        }
        Ok(all.join(", "))
    }
}

/// Writes a value, unless it is or contains a map.
fn literal(value: &Value, steps: &mut Steps) -> Result<Option<String>> {
    steps.take(1)?;
    Ok(Some(match value {
        Value::Null => "null".to_owned(),
        Value::Bool(flag) => flag.to_string(),
        Value::Int(number) => number.to_string(),
        Value::Double(number) => number.to_string(),
        Value::Text(text) if shown(text).len() < text.len() => format!("'{}..'", shown(text)),
        Value::Text(text) => format!("'{}'", &**text),
        Value::Time(time_us) => timestamp_text(time_us.unsigned_abs()),
        Value::List(items) => {
            let mut texts = Vec::new();
            for item in items.iter().take(ITEMS_MAX) {
                let Ok(item) = item.get(steps) else { return Ok(None) };
                let Some(text) = literal(item, steps)? else { return Ok(None) };
                texts.push(text);
            }
            texts.extend((items.len() > ITEMS_MAX).then(|| "..".to_owned()));
            format!("[{}]", texts.join(", "))
        }
        Value::Duration(_) | Value::Map(_) => return Ok(None),
    }))
}
