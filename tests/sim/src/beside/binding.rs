//! A model of the one binding of a commit rule, computed from the committed log. It judges the
//! commands of the catalog, where the real rule judges the JSON that the catalog writes.

use std::collections::BTreeMap;

use catalog_iceberg::state::command::{Action, Swap, Target};
use catalog_iceberg::state::rules::bindings::Edit;
use quorate::types::{HostCommand, ModuleCommand, Outcome};
use quorate_wire::{Codec, errors};

use crate::native::beside::{EXCEPT, FAILING, FIXED, FROZEN, digest};

/// The state of the model.
#[derive(Debug, Default)]
pub struct Binding {
    /// The rule in force.
    rule: Option<String>,
    settings: BTreeMap<String, String>,
}

impl Binding {
    /// Returns whether a rule is in force.
    pub fn exists(&self) -> bool {
        self.rule.is_some()
    }

    /// Checks a command of the host that has changed something.
    ///
    /// # Errors
    /// A message if it has retired the rule in force.
    pub fn host(&self, command: &HostCommand) -> Result<(), String> {
        if let HostCommand::ModuleCommand(ModuleCommand::Retire { digest: retired }) = command
            && self.rule.as_deref().map(digest) == Some(*retired)
        {
            return Err(format!("the rule of {self:?} was retired"));
        }
        Ok(())
    }

    /// Runs a command of the catalog, and returns the event for the report.
    ///
    /// # Errors
    /// A message if the command has passed although it breaks the rule in force, if a rule has
    /// refused it without reason, or if the binding could not be dropped.
    pub fn apply(
        &mut self,
        command: &[u8],
        came: Option<&Outcome>,
    ) -> Result<Option<&'static str>, String> {
        let command = catalog::Command::unpack(command).map(catalog::Command::into_iceberg);
        let Ok(Some(command)) = command else {
            return Ok(None);
        };
        let allows = self.allows(&command.action);
        match (command.action, came) {
            (Action::Bind { edit, .. }, Some(Outcome::Applied(_))) => Ok(Some(self.edit(*edit))),
            (Action::Bind { edit, .. }, Some(came)) if *edit == Edit::Drop && self.exists() => {
                Err(format!("{self:?} cannot be dropped: {came:?}"))
            }
            (action, Some(Outcome::Applied(_))) if allows == Some(false) => {
                Err(format!("{action:?} has passed, although it breaks {self:?}"))
            }
            (_, Some(Outcome::Applied(_))) => Ok(allows.map(|_| "rules: changes accepted")),
            (action, Some(Outcome::Refused(failure)))
                if errors::RULE_VIOLATED.is(failure) && allows != Some(false) =>
            {
                Err(format!("{action:?} does not break {self:?}, but: {failure}"))
            }
            _ => Ok(None),
        }
    }

    fn edit(&mut self, edit: Edit) -> &'static str {
        match edit {
            Edit::Create { rule, settings, .. } => {
                *self = Self { rule: Some(rule), settings: settings.into_iter().collect() };
                "rules: bound"
            }
            Edit::Alter { rule, settings, .. } => {
                self.settings.extend(settings);
                if rule.is_none() || rule == self.rule {
                    return "rules: settings changed";
                }
                self.rule = rule;
                "rules: moved to another version"
            }
            Edit::Drop => match self.rule.take().as_deref() {
                Some(FAILING) => "rules: dropped while failing",
                _ => "rules: dropped",
            },
        }
    }

    /// Returns whether the rule in force allows an action, or `None` if no rule judges it.
    fn allows(&self, action: &Action) -> Option<bool> {
        let rule = self.rule.as_deref()?;
        let may_come_or_go =
            |name: &String| rule != FIXED || self.settings.get(EXCEPT) == Some(name);
        let may_swap = |swap: &Swap| match &swap.target {
            Target::New { name, .. } => may_come_or_go(name),
            _ => rule != FROZEN || swap.summary.added.is_empty(),
        };
        let allows = match action {
            Action::Commit(swap) => may_swap(swap),
            Action::Transaction { swaps, .. } => swaps.iter().all(may_swap),
            Action::Drop { object, .. } => may_come_or_go(&object.name),
            Action::Rename { .. } | Action::Recover { .. } => true,
            _ => return None,
        };
        Some(allows && rule != FAILING)
    }
}
