//! Checks whether a module may become the active one. The checks use the host's tables and a
//! [review](super::layout) of the rows, so they agree when an activation is ordered, when it takes
//! effect, and when a client only asks for the plan.

use quorate_wire::{Description, Failure, RelationName, errors};

use crate::state_machine::breaking::{Noticed, noticed_with_api};
use crate::state_machine::layout::{Consent, Review};
use crate::state_machine::place::BESIDE_MAX;
use crate::state_machine::registry::{Installed, Registry};
use crate::types::{
    AckPolicy, ActivationRequest, BreakToken, BreakingApproval, Feature, ModuleDigest, NodeId,
};

/// Maximum number of breaking changes that are listed. Further ones are only counted.
const BREAKS_MAX: usize = 100;

/// Databases of the host and of MySQL, to which any module may add relations.
const SHARED_DATABASES: [&str; 5] =
    ["information_schema", "mysql", "performance_schema", "quorate", "sys"];

impl Registry {
    /// Checks that `order` may activate its module, `target`, in a place.
    ///
    /// # Errors
    /// Returns the reason why the activation is not allowed.
    pub fn check_activation(
        &self,
        place: Option<&str>,
        order: &ActivationRequest,
        target: &Installed,
        review: &Review,
    ) -> Result<(), Failure> {
        self.check_kind(target)?;
        self.check_place(place, &target.description)?;
        self.check_expected(place, order)?;
        self.check_signed(target)?;
        self.check_acknowledged(target, order.ack_policy)?;
        self.check_rows(place, target, review)?;
        self.check_consent(place, target, order, review)
    }

    /// Returns an installed module that is not retired.
    ///
    /// # Errors
    /// Fails if the module was never installed or is retired.
    pub fn installed(&self, digest: ModuleDigest) -> Result<&Installed, Failure> {
        let module = self.modules.get(&digest);
        let module =
            module.ok_or_else(|| refused(format!("module {} is not installed", digest.short())))?;
        match module.retired {
            None => Ok(module),
            Some(lsn) => Err(refused(format!(
                "{} was retired at LSN {lsn}; install its file again to use it",
                self.module_name(digest)
            ))),
        }
    }

    /// Returns the voters that have not acknowledged that they can run a module.
    pub fn missing(&self, target: &Installed) -> Vec<NodeId> {
        let voters = self.membership.membership().voter_ids();
        voters.filter(|node| target.acknowledgements.get(node) != Some(&None)).collect()
    }

    /// Returns what clients would notice if `target` became active. `stored` is as in
    /// [`noticed`](super::noticed).
    pub fn noticed(
        &self,
        place: Option<&str>,
        target: &Installed,
        review: &Review,
        stored: Option<u32>,
    ) -> Vec<Noticed> {
        let tried = (&*target.description, target.api.as_deref());
        let active = self.place(place).active.iter();
        let found =
            active.flat_map(|it| noticed_with_api(&it.module, tried, stored, &review.checked));
        let lost = |text: String| Noticed { breaks: true, subject: "tables", text };
        found.chain(review.unapproved(Consent::Nothing).map(lost)).collect()
    }

    /// Lists what clients lose if `target` becomes active.
    pub fn breaks(&self, place: Option<&str>, target: &Installed, review: &Review) -> Vec<String> {
        let found = self.noticed(place, target, review, None);
        let is_vacant = self.place(place).active.is_none();
        let mut breaks = if is_vacant { Vec::new() } else { self.lost_rules(target) };
        breaks.extend(found.into_iter().filter(|one| one.breaks).map(|one| one.text));
        if breaks.len() > BREAKS_MAX {
            let more = breaks.len() - BREAKS_MAX;
            breaks.truncate(BREAKS_MAX);
            breaks.push(format!("and {more} more"));
        }
        breaks
    }

    /// Returns the token that approves the breaking changes of the step from the active module to
    /// `to`. Returns `None` if no module is active, and `to` finds no rows that it could lose.
    pub fn break_token(&self, place: Option<&str>, to: ModuleDigest) -> Option<BreakToken> {
        let (cluster, _) = self.cluster?;
        let name = self.modules.get(&to).map(|module| &module.description.name);
        let has_rows = name.is_some_and(|name| self.schemas.contains_key(name));
        let from = self.place(place).digest().or(has_rows.then_some(to))?;
        Some(BreakToken::new(cluster, from, to))
    }

    /// Returns the changes of stored values that an order accepts.
    pub fn consent(&self, place: Option<&str>, order: &ActivationRequest) -> Consent {
        match order.approval {
            BreakingApproval::Token(given) if Some(given) == self.break_token(place, order.to) => {
                Consent::Everything
            }
            BreakingApproval::Token(_) | BreakingApproval::None => Consent::Nothing,
            BreakingApproval::Waived => Consent::of_rollback(self.level),
        }
    }

    /// Refuses the changes of a review that need more than this consent. The error begins with
    /// `cause`, and has the statement that approves them.
    pub fn check_approved(
        &self,
        place: Option<&str>,
        (description, digest): (&Description, ModuleDigest),
        (review, consent): (&Review, Consent),
        cause: &str,
    ) -> Result<(), Failure> {
        let Some(what) = review.unapproved_summary(consent) else { return Ok(()) };
        let Description { name, version, .. } = description;
        let beside = if place.is_some() { " BESIDE" } else { "" };
        let token = self.break_token(place, digest);
        let advice = token.map(|token| {
            format!(
                ". To accept that: ACTIVATE MODULE '{name}@{version}'{beside} BREAKING '{token}'"
            )
        });
        Err(refused(format!("{cause}: {what}{}", advice.unwrap_or_default())))
    }

    /// Refuses a rule.
    fn check_kind(&self, target: &Installed) -> Result<(), Failure> {
        let Description { name, version, .. } = &*target.description;
        if !self.is_rule(&target.description) {
            return Ok(());
        }
        Err(refused(format!(
            "'{name}@{version}' is a rule, not a module; bind it with CREATE COMMIT RULE instead \
             of activating it"
        )))
    }

    /// Checks that a module fits to those in the other places.
    fn check_place(&self, place: Option<&str>, target: &Description) -> Result<(), Failure> {
        let name = &target.name;
        if let Some(wanted) = place {
            if wanted != name.as_str() {
                return Err(refused(format!("module '{name}' cannot replace module '{wanted}'")));
            }
            if self.default.active.is_none() {
                let message = "there is no default module yet; activate one without BESIDE first";
                return Err(refused(message.to_owned()));
            }
            let others = self.active_modules().filter(|it| it.is_beside && it.name() != wanted);
            if others.count() >= BESIDE_MAX {
                return Err(refused(format!(
                    "{BESIDE_MAX} modules are active beside the default one, which is the maximum; \
                     remove one with DEACTIVATE MODULE first"
                )));
            }
        }
        for other in self.active_modules().filter(|other| other.place() != place) {
            if other.name() == name.as_str() {
                return Err(refused(match other.is_beside {
                    true => format!(
                        "module '{name}' is active beside the default one; run DEACTIVATE MODULE \
                         '{name}' before it becomes the default one"
                    ),
                    false => format!("module '{name}' is the default one; leave out BESIDE"),
                }));
            }
            if let Some(database) = common_database(target, other.module.description()) {
                return Err(refused(format!(
                    "the active {} has relations in the database '{database}' too, and a database \
                     belongs to one module; build one of them with another name for it",
                    self.module_name(other.digest)
                )));
            }
        }
        if place.is_none() && self.place(Some(name.as_str())).paused.is_some() {
            return Err(refused(format!(
                "module '{name}' was deactivated during a migration; activate it with BESIDE until \
                 that is complete"
            )));
        }
        Ok(())
    }

    fn check_expected(
        &self,
        place: Option<&str>,
        order: &ActivationRequest,
    ) -> Result<(), Failure> {
        let name = |module: Option<ModuleDigest>| {
            module.map_or("no module".to_owned(), |digest| self.module_name(digest))
        };
        let active = self.place(place).digest();
        if active != order.expected {
            let message = format!("{} is active, not {}", name(active), name(order.expected));
            let is_conflict = self.level.has(Feature::VersionConflicts);
            let code = if is_conflict { errors::CONFLICT } else { errors::OTHER };
            return Err(Failure::of(code, message));
        }
        if active == Some(order.to) {
            return Err(refused(format!("{} is active already", name(active))));
        }
        Ok(())
    }

    /// Checks that as many voters have acknowledged the module as `ack_policy` demands. Every
    /// policy needs the acknowledgement of at least one frontend: a module that no frontend can run
    /// would stop the whole cluster.
    fn check_acknowledged(&self, target: &Installed, ack_policy: AckPolicy) -> Result<(), Failure> {
        let can = |node: &NodeId| target.acknowledgements.get(node) == Some(&None);
        let missing = self.missing(target);
        let open = match ack_policy {
            AckPolicy::All => missing.is_empty(),
            // A joint membership needs a majority in both of its voter sets.
            AckPolicy::Quorum => self
                .membership
                .membership()
                .get_joint_config()
                .iter()
                .all(|voters| voters.iter().filter(|node| can(node)).count() * 2 > voters.len()),
            AckPolicy::One => true,
        };
        if open && target.acknowledgements.values().any(Option::is_none) {
            return Ok(());
        }
        let missing: Vec<String> = missing.iter().map(NodeId::to_string).collect();
        Err(refused(format!(
            "{} is not acknowledged by frontends {}, so they may be unable to run it; SHOW MODULE \
             shows their answers",
            self.module_name(target.manifest.digest),
            missing.join(", ")
        )))
    }

    /// Checks whether a module can take over the stored rows.
    ///
    /// # Errors
    /// Returns the reason why it cannot.
    pub fn check_rows(
        &self,
        place: Option<&str>,
        target: &Installed,
        review: &Review,
    ) -> Result<(), Failure> {
        self.check_kind(target)?;
        let description = &target.description;
        if self.purge.as_ref().is_some_and(|purge| purge.name == description.name) {
            return Err(refused(format!(
                "the rows of earlier versions of '{}' are still being removed; try again later",
                description.name
            )));
        }
        self.check_under_way(place, description)?;
        match self.schemas.get(&description.name) {
            Some(stored)
                if *stored != description.schema && !description.migrates_from.contains(stored) =>
            {
                Err(refused(format!(
                    "the stored rows have schema {stored}, which the module cannot migrate"
                )))
            }
            _ => review.check(),
        }
    }

    /// Refuses a module that could not continue the migration under way.
    fn check_under_way(&self, at: Option<&str>, description: &Description) -> Result<(), Failure> {
        let place = self.place(at);
        let active = place.active.as_ref();
        let to = active.map(|active| active.schema).or(place.paused);
        let (Some(migration), Some(to)) = (&place.migration, to) else { return Ok(()) };
        if place.builds_indexes() {
            return Ok(());
        }
        let goes_on = active.is_none_or(|active| description.name == active.name())
            && description.schema == to
            && description.serves.contains(&migration.from);
        if goes_on {
            return Ok(());
        }
        Err(refused(format!(
            "the rows are being migrated from schema {from} to {to}, {steps} steps are done. Until \
             that is complete, only a version of the module can be activated that has schema {to} \
             and also serves schema {from}",
            from = migration.from,
            steps = migration.steps,
        )))
    }

    fn check_consent(
        &self,
        place: Option<&str>,
        target: &Installed,
        order: &ActivationRequest,
        review: &Review,
    ) -> Result<(), Failure> {
        let token = self.break_token(place, order.to);
        let given = match order.approval {
            // Clients know the earlier version, but it must not end their rules unnoticed.
            BreakingApproval::Waived if self.lost_rules(target).is_empty() => {
                let asked = (review, Consent::of_rollback(self.level));
                let target = (&*target.description, order.to);
                return self.check_approved(
                    place,
                    target,
                    asked,
                    "the rollback may lose stored values, or show them to more users",
                );
            }
            BreakingApproval::Token(given) => Some(given),
            BreakingApproval::Waived | BreakingApproval::None => None,
        };
        if given.is_some() && given == token {
            return Ok(());
        }
        let breaks = self.breaks(place, target, review);
        if breaks.is_empty() {
            return Ok(());
        }
        let what = breaks.join("; ");
        Err(refused(match given {
            Some(given) => format!(
                "token {given} does not belong to this activation, which clients will notice: \
                 {what}; EXPLAIN ACTIVATE MODULE shows the right token"
            ),
            None => format!(
                "clients will notice: {what}. To activate the module nevertheless, add BREAKING \
                 and the token that EXPLAIN ACTIVATE MODULE shows"
            ),
        }))
    }
}

/// Returns a database in which both modules have relations, unless all modules share it.
fn common_database<'a>(one: &'a Description, other: &Description) -> Option<&'a str> {
    let database = |name: &RelationName| RelationName { name: String::new(), ..name.clone() };
    let is_shared = |name: &RelationName| {
        SHARED_DATABASES.iter().any(|it| name.schema.eq_ignore_ascii_case(it))
    };
    let others: Vec<_> = other.relations.iter().map(|it| database(&it.name)).collect();
    let common = one.relations.iter().find(|relation| {
        let own = database(&relation.name);
        !is_shared(&own) && others.iter().any(|it| it.matches(&own))
    });
    common.map(|relation| relation.name.schema.as_str())
}

pub(in crate::state_machine) fn refused(message: String) -> Failure {
    Failure::of(errors::OTHER, message)
}
