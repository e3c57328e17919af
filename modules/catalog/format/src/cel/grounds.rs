//! The values that explain the result of an expression, such as `lost_rows = 4200`.

use super::tree::{Access, ExpressionNode, NodeKind};
use super::value::{ExpressionValue, Text};
use super::{Result, Steps, shown};
use crate::shared::calendar::timestamp_text;

/// The number of values in an explanation, and of the items that a list shows.
const VALUES_MAX: usize = 8;
const ITEMS_MAX: usize = 5;

/// The values that an evaluation has read.
#[derive(Default)]
pub(super) struct Grounds {
    /// Each value with its path, such as `after.name`.
    pub values: Vec<(String, ExpressionValue)>,
    /// The names of the variables of the open loops, the outermost first.
    pub variables: Vec<Text>,
}

impl Grounds {
    /// Notes the value of a node that is a path. The path replaces its own beginning, which is
    /// among the values from `first` on.
    pub fn note(&mut self, node: &ExpressionNode, value: &ExpressionValue, first: usize) {
        if let Some(path) = self.path(node) {
            self.values.truncate(first);
            self.values.push((path, value.clone()));
        }
    }

    fn path(&self, node: &ExpressionNode) -> Option<String> {
        Some(match &node.kind {
            NodeKind::Name(key) => key.replace('-', "_"),
            NodeKind::Local(depth) => self.variables[*depth].to_string(),
            NodeKind::Member { of, key, access } => {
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
fn literal(value: &ExpressionValue, steps: &mut Steps) -> Result<Option<String>> {
    steps.take(1)?;
    Ok(Some(match value {
        ExpressionValue::Null => "null".to_owned(),
        ExpressionValue::Bool(flag) => flag.to_string(),
        ExpressionValue::Int(number) => number.to_string(),
        ExpressionValue::Double(number) => number.to_string(),
        ExpressionValue::Text(text) if shown(text).len() < text.len() => {
            format!("'{}..'", shown(text))
        }
        ExpressionValue::Text(text) => format!("'{}'", &**text),
        ExpressionValue::Time(time_us) => timestamp_text(time_us.unsigned_abs()),
        ExpressionValue::List(items) => {
            let mut texts = Vec::new();
            for item in items.iter().take(ITEMS_MAX) {
                let Ok(item) = item.get(steps) else { return Ok(None) };
                let Some(text) = literal(item, steps)? else { return Ok(None) };
                texts.push(text);
            }
            texts.extend((items.len() > ITEMS_MAX).then(|| "..".to_owned()));
            format!("[{}]", texts.join(", "))
        }
        ExpressionValue::Duration(_) | ExpressionValue::Map(_) => return Ok(None),
    }))
}
