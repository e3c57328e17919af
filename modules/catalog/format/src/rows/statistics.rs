//! The statistics of a column in one or several data files.

use std::collections::BTreeSet;

use quorate_avro::manifests::File;

use super::Leaf;
use super::value::Value;
use crate::metadata::json::Output;

/// The statistics of one column. A part is `None` if a file does not state that part.
#[derive(Debug, Clone, Copy)]
pub struct Spread {
    pub nulls: Option<u64>,
    nans: Option<u64>,
    /// False if each value is NULL or NaN. No bounds exist then.
    pub has_values: bool,
    pub min: Option<Value>,
    pub max: Option<Value>,
}

fn count(stated: Option<i64>) -> Option<u64> {
    stated?.try_into().ok()
}

impl Spread {
    /// The statistics of no rows.
    pub const EMPTY: Self =
        Self { nulls: Some(0), nans: Some(0), has_values: false, min: None, max: None };
    /// The statistics of rows that may have any values.
    pub const UNKNOWN: Self = Self { nulls: None, nans: None, has_values: true, ..Self::EMPTY };

    pub fn of(file: &File, leaf: &Leaf) -> Self {
        let Some(metrics) = file.columns.get(&leaf.id) else { return Self::UNKNOWN };
        let (rows, mut nulls, nans) = (count(file.rows), count(metrics.nulls), count(metrics.nans));
        let is_all = |nulls: Option<u64>| rows == Some(nulls.unwrap_or(0) + nans.unwrap_or(0));
        let mut has_values = !is_all(nulls);
        if leaf.may_lack_struct {
            nulls = match rows.zip(count(metrics.values)) {
                Some((rows, values)) if values < rows => {
                    Some((rows - values + nulls.unwrap_or(0)).min(rows))
                }
                Some(_) => nulls,
                None => nulls.filter(|nulls| *nulls > 0),
            };
            let is_empty = metrics.values == Some(0) && metrics.nulls == Some(0);
            has_values &= !(is_empty || is_all(nulls) && metrics.bounds == [None, None]);
        }
        let bounds = metrics.bounds.each_ref().map(|it| Value::of_bound(it.as_ref()?, &leaf.kind));
        let [min, max] = match bounds {
            [Some(min), Some(max)] if min > max => [None; 2],
            _ => bounds.map(|bound| bound.filter(|_| has_values)),
        };
        Self { nulls, nans, has_values, min, max }
    }

    /// Takes in further rows.
    pub fn add(&mut self, other: Self) {
        self.nulls = self.nulls.zip(other.nulls).map(|(a, b)| a.saturating_add(b));
        self.nans = self.nans.zip(other.nans).map(|(a, b)| a.saturating_add(b));
        if !self.has_values {
            (self.has_values, self.min, self.max) = (other.has_values, other.min, other.max);
        } else if other.has_values {
            self.min = self.min.zip(other.min).map(|(a, b)| if a < b { a } else { b });
            self.max = self.max.zip(other.max).map(|(a, b)| if a > b { a } else { b });
        }
    }
}

/// The statistics of some columns in any number of files.
pub struct Statistics<'a> {
    files: i64,
    records: i64,
    is_complete: bool,
    pub columns: Vec<(&'a Leaf, Spread)>,
}

impl<'a> Statistics<'a> {
    pub fn new(leaves: impl IntoIterator<Item = &'a Leaf>) -> Self {
        let columns = leaves.into_iter().map(|leaf| (leaf, Spread::EMPTY)).collect();
        Self { files: 0, records: 0, is_complete: true, columns }
    }

    pub fn add(&mut self, file: &File) {
        self.files += 1;
        self.records = self.records.saturating_add(file.rows.unwrap_or(0).max(0));
        self.columns.iter_mut().for_each(|(leaf, spread)| spread.add(Spread::of(file, leaf)));
    }

    /// Takes in the values of a file that may be older than some columns. Such a file has
    /// no statistics for these columns, and only NULLs.
    pub fn add_older(&mut self, file: &File) {
        for (leaf, spread) in &mut self.columns {
            let may_have_values = leaf.has_default || file.columns.contains_key(&leaf.id);
            let nulls = Spread { nulls: None, ..Spread::EMPTY };
            spread.add(if may_have_values { Spread::of(file, leaf) } else { nulls });
        }
    }

    /// Takes in files whose manifest cannot be read.
    pub fn add_unknown(&mut self) {
        self.is_complete = false;
        self.columns.iter_mut().for_each(|(_, spread)| *spread = Spread::UNKNOWN);
    }

    /// Returns the JSON for rules, with the first columns that fit into about `bytes_max` bytes.
    pub fn json(&self, bytes_max: usize) -> String {
        let (mut out, mut bytes, mut names) = (Output::default(), 0, BTreeSet::new());
        out.open('{');
        out.field("files").number(self.files);
        out.field("records").number(self.records);
        out.field("complete").flag(self.is_complete);
        out.field("columns").open('{');
        for (leaf, spread) in self.columns.iter().filter(|(leaf, _)| names.insert(&leaf.name)) {
            let counts = [spread.nulls, spread.nans].map(|count| Some(count?.to_string()));
            let bounds = [spread.min, spread.max].map(|bound| bound?.json(&leaf.kind));
            let [[nulls, nans], [min, max]] =
                [counts, bounds].map(|two| two.map(|it| it.unwrap_or_else(|| "null".to_owned())));
            let json = format!(r#"{{"nulls":{nulls},"nans":{nans},"min":{min},"max":{max}}}"#);
            bytes += leaf.name.len() + json.len();
            if bytes > bytes_max {
                break;
            }
            out.field(&leaf.name).raw(&json);
        }
        out.close('}');
        out.close('}');
        out.finish()
    }
}
