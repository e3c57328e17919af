//! The plan of an activation or a rollback: facts for this program, and rows for people.

use std::time::Duration;

use quorate::proto::client::{Rows, value};

use crate::client::{Client, rows, too_old};
use crate::table;

/// The properties for programs. They repeat what the others say, so people do not get them.
const FOR_PROGRAMS: [&str; 11] = [
    "FromModule",
    "ToModule",
    "ToName",
    "Voters",
    "MissingVoter",
    "RefusingFrontend",
    "VerdictCode",
    "ConvertsFirst",
    "LacksOnlyToken",
    "Loss",
    "PossibleLoss",
];

/// The answer to `EXPLAIN ACTIVATE MODULE` or `EXPLAIN ROLLBACK MODULE`.
pub struct ActivationPlan {
    pub facts: PlanFacts,
    /// The module that would become active, as `name@version`.
    pub to_module: Option<String>,
    /// True if the module becomes active only after its tables are converted in steps.
    pub converts_first: bool,
    /// The rows for people.
    pub rows: Rows,
    /// True if the frontend has said by a code that it would refuse.
    pub is_refused: bool,
    /// True if the token would end the refusal. A plan with a token can have other obstacles.
    pub lacks_only_token: bool,
}

/// The modules and the frontends of a plan.
#[derive(Debug, PartialEq, Eq)]
pub struct PlanFacts {
    /// The module that is active now in the same place, as `name@version`.
    pub from_module: Option<String>,
    /// The name of the module that would become active.
    pub to_name: Option<String>,
    /// The number of voters.
    pub voters: usize,
    /// The names of the voters that have not said that they can run the module.
    pub missing_voters: Vec<String>,
    /// The names of the frontends that have said that they cannot.
    pub refusing_frontends: Vec<String>,
}

impl ActivationPlan {
    /// Asks for the plan of a statement.
    pub async fn of(
        client: &mut Client,
        statement: &str,
        timeout: Duration,
    ) -> anyhow::Result<Self> {
        let mut answer = rows(client, &format!("EXPLAIN {statement}"), timeout).await?;
        let verdict = table::property(&answer, "VerdictCode").ok_or_else(too_old)?;
        let facts = PlanFacts {
            from_module: table::property(&answer, "FromModule"),
            to_name: table::property(&answer, "ToName"),
            voters: table::property(&answer, "Voters").unwrap_or_default().parse()?,
            missing_voters: table::properties(&answer, "MissingVoter"),
            refusing_frontends: table::properties(&answer, "RefusingFrontend"),
        };

        let is_refused = verdict == "REFUSED";
        let is_true = |name| table::property(&answer, name).as_deref() == Some("true");
        let lacks_only_token = is_true("LacksOnlyToken");
        let to_module = table::property(&answer, "ToModule");
        let converts_first = is_true("ConvertsFirst");
        answer.rows.retain(|row| {
            let property = row.values.first().map(table::text).unwrap_or_default();
            !FOR_PROGRAMS.contains(&property.as_str())
        });
        Ok(Self { facts, to_module, converts_first, rows: answer, is_refused, lacks_only_token })
    }

    /// Leaves the reason out of a refusing verdict. For a command whose error will give it.
    pub fn omit_reason(&mut self) {
        for row in &mut self.rows.rows {
            if let [property, verdict] = &mut row.values[..]
                && self.is_refused
                && table::text(property) == "Verdict"
            {
                verdict.value = Some(value::Value::Text("it would be refused".to_owned()));
            }
        }
    }

    /// Returns the token that approves the breaking changes, if there are any.
    pub fn token(&self) -> Option<String> {
        table::property(&self.rows, "Token")
    }

    /// Returns the name of the module if it would be active beside the default one.
    pub fn beside(&self) -> Option<&str> {
        table::property(&self.rows, "Place")?;
        self.facts.to_name.as_deref()
    }

    /// Returns whether the module would replace a default module of another name.
    pub fn replaces_another_module(&self) -> bool {
        table::property(&self.rows, "Advice").is_some()
    }
}
