//! Tells before an activation what it would do to the rows, and whether it could be undone.

use quorate_wire::access::Access;
use quorate_wire::{Api, Description, Failure, errors};

use super::MachineView;
use super::breaking::warnings;
use super::layout::{Consent, RowChange, Weight};
use crate::types::{ActivationRequest, BreakToken, BreakingApproval, NodeId, ViewError};

/// The expected effects of an activation.
#[derive(Debug, Clone)]
pub struct Plan {
    /// The description of the module that is active now. `None` before the first activation.
    pub from: Option<Description>,
    /// The schema version of the stored rows, if there are any under the module's name.
    pub schema: Option<u32>,
    /// The voters that have not acknowledged that they can run the module.
    pub missing: Vec<NodeId>,
    /// The features that clients of the active module lose.
    pub breaks: Vec<String>,
    /// The token that approves these losses. `None` if no module is active now.
    pub token: Option<BreakToken>,
    /// The reason why the activation would be refused now, if it would.
    pub refusal: Option<Failure>,
    /// The changes in the layout of the stored rows.
    pub changes: Vec<RowChange>,
    /// The changes by which the active version would misread the rows after the activation.
    pub misread_on_rollback: Option<String>,
    /// The changes by which later writes can end the way back.
    pub unreadable_on_rollback: Option<String>,
    /// The changes by which a rollback needs the token after later writes.
    pub lost_on_rollback: Option<String>,
    /// The calls and tables that lose users. With any, a rollback needs the token.
    pub narrowings: Vec<String>,
    /// True if the version becomes active only after its tables are converted in steps.
    pub converts_first: bool,
    /// True if the token approves something, or may do so once the migration has run.
    pub may_need_token: bool,
    /// True if the order is refused, and would be accepted with the token.
    pub lacks_only_token: bool,
    /// The things that some clients get wrong, and that need no approval.
    pub warnings: Vec<String>,
    /// The receivers that the version names, and the active version of its module does not.
    pub new_receivers: Vec<String>,
    /// The same for the claims of tokens, which then enter the log.
    pub new_claims: Vec<String>,
    /// The calls whose marks are new or have changed, with these marks.
    pub new_access: Vec<(String, Access)>,
    /// The schedules that end, begin or go on, each in words.
    pub schedules: Vec<String>,
}

fn schedule_changes(previous: Option<&Api>, next: Option<&Api>) -> Vec<String> {
    let [old, new] = [previous, next].map(|api| api.map_or(&[][..], |api| &api.schedules[..]));
    let ended = old.iter().filter(|schedule| !new.contains(schedule));
    let mut changes = Vec::from_iter(ended.map(|schedule| format!("{schedule} ends")));
    for schedule in new {
        let change = if old.contains(schedule) { "goes on" } else { "begins" };
        changes.push(format!("{schedule} {change}"));
    }
    changes
}

impl MachineView {
    /// Returns what an activation at a [`place`](Self::place) would do if it were ordered now.
    /// Blocks.
    ///
    /// # Errors
    /// Fails if the module is not installed, or if storage cannot be read.
    pub fn plan(&self, place: Option<&str>, order: &ActivationRequest) -> Result<Plan, Failure> {
        let unreadable = |error: ViewError| Failure::of(errors::OTHER, error.to_string());
        let registry = self.registry();
        let target = registry.installed(order.to)?;
        let Description { name, schema, .. } = &*target.description;
        let review = registry.review_rows(&self.overlay(), target, false).map_err(unreadable)?;
        let active = registry.place(place).active.as_ref();
        let breaks = registry.breaks(place, target, &review);
        let token = registry.break_token(place, order.to);
        let refusal = registry.check_activation(place, order, target, &review).err();
        let previous = active.filter(|active| active.name() == name);
        let previous = previous.and_then(|active| registry.modules.get(&active.digest));
        let back = previous.map(|previous| review.way_back(previous, *schema, registry.level));
        let back = back.transpose().map_err(unreadable)?.unwrap_or_default();
        let narrowings = previous.map(|last| review.narrowings(last, target, registry.level));
        let is_open = review.is_audited || review.summary(Weight::Pending).is_some();
        let passes_with = |token| {
            let approval = BreakingApproval::Token(token);
            let approved = ActivationRequest { approval, ..order.clone() };
            registry.check_activation(place, &approved, target, &review).is_ok()
        };

        let previous_api = previous.and_then(|previous| previous.api.as_deref());
        let [known, needed] = [previous_api, target.api.as_deref()]
            .map(|api| api.map(Api::receivers).unwrap_or_default());
        let mut new_claims = target.api.as_ref().map(|api| api.claims.clone()).unwrap_or_default();
        new_claims.retain(|name| previous_api.is_none_or(|api| !api.claims.contains(name)));
        let mut new_access = Vec::from_iter(target.api.iter().flat_map(|api| api.access.clone()));
        new_access
            .retain(|(call, mark)| previous_api.and_then(|api| api.access.get(call)) != Some(mark));
        Ok(Plan {
            from: active.map(|active| active.module.description().clone()),
            schema: registry.schemas.get(name).copied(),
            missing: registry.missing(target),
            lacks_only_token: refusal.is_some() && token.is_some_and(passes_with),
            lost_on_rollback: back.unapproved_summary(Consent::of_rollback(registry.level)),
            narrowings: narrowings.unwrap_or_default(),
            converts_first: review.needs_copy,
            may_need_token: is_open || !breaks.is_empty(),
            changes: review.changes,
            misread_on_rollback: back.summary(Weight::Misread),
            unreadable_on_rollback: back.summary(Weight::Unreadable),
            warnings: warnings(previous_api, target.api.as_deref()),
            new_receivers: needed.difference(&known).copied().map(str::to_owned).collect(),
            new_claims,
            new_access,
            schedules: schedule_changes(previous_api, target.api.as_deref()),
            breaks,
            token,
            refusal,
        })
    }

    /// Returns the reason why the module at a [`place`](Self::place) could not be activated again
    /// after `next` has replaced it and migrated the rows. Returns `None` if it could.
    pub fn rollback_obstacle(&self, place: Option<&str>, next: &Description) -> Option<String> {
        let Some(active) = &self.place(place).active else {
            return Some(match place {
                None => "no module is active now".to_owned(),
                Some(name) => {
                    format!("no version is active now; DEACTIVATE MODULE '{name}' undoes it")
                }
            });
        };
        let Description { name, version, schema, migrates_from, .. } = active.module.description();
        if *name == next.name && *schema != next.schema && !migrates_from.contains(&next.schema) {
            return Some(format!("{name}@{version} cannot migrate from schema {}", next.schema));
        }
        let registry = self.registry();
        let signed = registry.installed(active.digest).and_then(|it| registry.check_signed(it));
        signed
            .err()
            .map(|refusal| format!("{name}@{version} would be refused: {}", refusal.message))
    }
}
