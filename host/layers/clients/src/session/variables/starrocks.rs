//! The variables of StarRocks that [`table`](super::table) lacks. Most of them steer its planner
//! and its backends, so they are only checked, kept and shown.
//!
//! The lists have words of the form `name=default`, and the default tells the type. Maps of values
//! contain these variables only once they were set, because sessions copy their maps.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use quorate_wire::{Failure, Value, Warning, errors};

use super::table::{Initial, of};
use super::{Access, Kind, Variable, string};

/// Variables that sessions have, too.
const BOTH: &str = include_str!("starrocks.txt");

const GLOBAL: &str = "activate_all_roles_on_login=false default_rowset_type=alpha \
    enable_group_level_query_queue=false enable_plan_capture=false enable_query_history=false \
    enable_query_queue_load=false enable_query_queue_select=false \
    enable_query_queue_statistic=false plan_capture_include_pattern=.* \
    plan_capture_interval_seconds=10800 query_history_keep_seconds=259200 \
    query_history_load_interval_seconds=900 query_queue_concurrency_limit=0 \
    query_queue_cpu_used_permille_limit=0 query_queue_driver_high_water=-1 \
    query_queue_driver_low_water=-1 query_queue_fresh_resource_usage_interval_ms=5000 \
    query_queue_max_queued_queries=1024 query_queue_mem_used_pct_limit=0.0 \
    query_queue_pending_timeout_second=300";

const FIXED: &str = "enable_table_name_case_insensitive=false enable_tde=false \
    language=/starrocks/share/english/ run_mode=shared_nothing";

/// Variables that keep their defaults, so that no client relies on another value, with the reasons.
const ONLY_DEFAULT: [(&str, &str); 8] = [
    ("activate_all_roles_on_login", "use SET DEFAULT ROLE ALL TO user, which new users have"),
    ("audit_execute_stmt", "the audit log has all statements"),
    ("authentication_policy", "choose the method of a user with IDENTIFIED WITH"),
    ("default_view_sql_security", "views have no rows to protect"),
    ("enable_prepare_stmt", "clients can always prepare statements"),
    ("resource_group", "the cluster has no resource groups"),
    ("sql_dialect", "statements are always read in the dialect of StarRocks"),
    ("warehouse", "the cluster has no compute nodes"),
];

/// The variables by name.
pub(super) static KEPT: LazyLock<BTreeMap<&str, Variable>> = LazyLock::new(|| {
    let lists = [(BOTH, Access::Both), (GLOBAL, Access::Global), (FIXED, Access::Fixed)];
    let variables = lists.into_iter().flat_map(|(list, access)| {
        let pairs = list.split_whitespace().filter_map(|word| word.split_once('='));
        pairs.map(move |(name, default)| {
            (name, of(name, kind(default), access, Initial::Parsed(default)))
        })
    });
    variables.collect()
});

fn kind(default: &str) -> Kind {
    match default {
        "true" | "false" => Kind::Boolean,
        _ if default.parse::<i64>().is_ok() => Kind::Signed,
        _ if default.parse::<f64>().is_ok() => Kind::Fraction,
        _ => Kind::Text,
    }
}

impl Variable {
    /// Converts a text to the type of the variable. So a number may be in quotes, as in StarRocks.
    ///
    /// # Errors
    /// 1232 if the text has another type.
    pub(super) fn parse(&self, text: &str) -> Result<Value, Failure> {
        let (value, expected) = match self.kind {
            Kind::Boolean => (self.flag(&text.into()).ok(), "true or false"),
            Kind::Signed => (text.parse().ok().map(Value::Int), "a whole number"),
            Kind::Fraction => {
                let number = text.parse().ok().filter(|number: &f64| number.is_finite());
                (number.map(Value::Double), "a number")
            }
            _ => return Ok(text.into()),
        };
        value.ok_or_else(|| {
            let name = self.name;
            let reason = format!("Incorrect argument type to variable '{name}': give {expected}");
            Failure::of(errors::INVALID_VARIABLE_TYPE, reason)
        })
    }

    /// Returns a warning if a value would need an effect that it does not have.
    pub(super) fn without_effect(&self, value: &Value) -> Option<Warning> {
        let (name, why) = ONLY_DEFAULT.iter().find(|(name, _)| *name == self.name)?;
        (!string(value).eq_ignore_ascii_case(&string(&self.default()))).then(|| Warning {
            code: errors::UNSUPPORTED.number,
            message: format!("{name} = '{}' has no effect: {why}", self.shown(value)),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::session::variables::VARIABLES;

    #[test]
    fn each_word_defines_a_variable_of_its_own() {
        let words = [BOTH, GLOBAL, FIXED].map(|list| list.split_whitespace().count());
        assert_eq!(KEPT.len(), words.iter().sum::<usize>());
        assert!(VARIABLES.iter().all(|variable| !KEPT.contains_key(variable.name)));
        assert!(ONLY_DEFAULT.iter().all(|(name, _)| KEPT.contains_key(name)));
    }
}
