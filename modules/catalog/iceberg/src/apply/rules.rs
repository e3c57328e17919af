//! Lets commit rules judge the changes of a command, and changes their bindings.
//!
//! A *commit rule* can refuse the change of a table or view, or warn of it. A rule is set by a
//! property (a *switch*) or by a *binding*, which `CREATE COMMIT RULE` attaches to a catalog,
//! database or table.
//!
//! Each change describes itself as a *case*, with its *sides* before and after, and calls `hear`.
//! `state::rules` returns the *objections*, and this file turns them into a refusal or into
//! warnings. [`RuleVerdicts`] collects these for the command, and `warned` records the warnings at
//! its end.
//!
//! The *judge* asks the rules. Its `further` has extra facts about the next change, such as the
//! *findings* of the row checks. An objection `has_failed` if its rule gave no verdict. The *place*
//! of a binding is the id of its catalog, database or table.

use quorate_guest::{Failure, Reply, WriteStore, errors};
use quorate_sql::ObjectPrivilege;

use super::{Change, Event};
use crate::format::metadata::columns;
use crate::format::names::dotted;
use crate::format::refusal::{Reason, Refusal};
use crate::format::rows::Findings;
use crate::shared::grants::{ALL, Securable};
use crate::state::keys::{
    self, DEFINITIONS, NAMESPACE_NAMES, NAMESPACES, OBJECT_NAMES, OBJECTS, OWNERS,
};
use crate::state::maintenance::settings::is_registered;
use crate::state::model::{Namespace, Object, Warehouse};
use crate::state::owners::path_owners::{PathOwner, PathOwners};
use crate::state::owners::{self, Holder, Owner, Part, Role};
use crate::state::publication::Warning;
use crate::state::rules::bindings::{self, BINDINGS, BY_PLACE, Binding, Edit};
use crate::state::rules::counts::{self, Counted, RefusalCount};
use crate::state::rules::json::InputExtras;
use crate::state::rules::judge::plain;
use crate::state::rules::merge_only::ChangeOrigin;
use crate::state::rules::refusals::Refused;
use crate::state::rules::{
    FullCase, Judge, Objection, Operation, Side, Switches, expression, guards,
};
use crate::state::{changes, removal};

/// The maximum number of warnings of one command.
pub(super) const WARNINGS_MAX: usize = 64;
/// The maximum number of tables, views and namespaces that one statement drops if rules must judge
/// each drop.
const JUDGED_MAX: usize = 1000;
/// The maximum numbers of bindings on one object, and in one warehouse.
const PLACE_BINDINGS_MAX: usize = 16;
const WAREHOUSE_BINDINGS_MAX: usize = 1000;
/// A user without `ALTER` on the warehouse can add a binding only while that user has fewer than
/// the first number, and the warehouse has fewer than the second.
const USER_BINDINGS_MAX: usize = 400;
const USERS_BINDINGS_MAX: usize = 900;
/// The actions of a new and of a dropped binding in `quorate.changes`.
const CREATE: &str = "create commit rule";
const DROP: &str = "drop commit rule";
/// The maximum size of the settings of a binding, in bytes.
const SETTINGS_BYTES_MAX: usize = 8 << 10;
/// The end of the error for a restore that a binding refuses.
const RESTORE_ADVICE: &str = ". To restore anyway, let the rule only warn for that time, with ALTER \
                              COMMIT RULE .. WARN";

/// The verdicts of the rules on a command so far.
#[derive(Default)]
pub(super) struct RuleVerdicts {
    pub judge: Judge,
    pub warnings: Vec<Warning>,
    /// The indexes in `warnings` of the warnings whose rules gave no verdict.
    failed: Vec<usize>,
    /// The objection that has ended the command.
    pub refused: Option<Refused>,
    /// True while the changes are those of a restore.
    pub is_restore: bool,
    /// True if the command belongs to a merge, whose changes count as those of a client.
    pub is_merge: bool,
    /// True while no rule judges the changes: those of maintenance, and those judged before.
    pub is_exempt: bool,
    /// True while each objection is a warning.
    pub only_warns: bool,
    /// True while the evaluation tries the command on a draft. A table that moves to another
    /// database may then still lack the findings of the row checks.
    pub is_rehearsal: bool,
    /// The findings on the table that a merge moves next.
    pub inspected: Option<Findings>,
}

impl RuleVerdicts {
    /// Returns whether the changes come from a merge, from a restore or from a client.
    pub fn way(&self) -> ChangeOrigin {
        match (self.is_merge, self.is_restore) {
            (true, _) => ChangeOrigin::Merge,
            (_, true) => ChangeOrigin::Restore,
            _ => ChangeOrigin::Direct,
        }
    }

    /// Forgets the warnings.
    pub fn withdraw(&mut self) {
        self.warnings.clear();
        self.failed.clear();
    }
}

impl Change<'_> {
    /// Judges a change. `switches` has the switches around the object after the change and, for a
    /// rename, those around the object before.
    pub(super) fn hear(
        &self,
        case: &FullCase<'_>,
        switches: (&Switches<'_>, Option<&Switches<'_>>),
    ) -> Result<(), Refusal> {
        let verdicts = &mut *self.verdicts.borrow_mut();
        if verdicts.is_exempt || self.is_on_branch(case.warehouse) {
            verdicts.judge.further = InputExtras::default();
            return Ok(());
        }

        verdicts.judge.further.way = verdicts.way();
        let objections = verdicts.judge.objections_to(self.context, case, switches);
        // Remember that the rules which are written as expressions have accepted the change. The
        // evaluation can put that record into the command, so that these rules need not run again.
        self.accepted.set(verdicts.judge.accepted);

        for mut objection in objections {
            objection.warns |= verdicts.only_warns;
            let message = objection.message_on(case);

            // A rule was bound after the evaluation, so the command lacks the facts for that rule.
            if verdicts.judge.is_outdated {
                return Err(Refusal::new(Reason::Conflict, message));
            }
            if !objection.warns {
                // One command may give the rules only a limited amount of input. If a rule gave no
                // verdict and that amount is used up (`is_exhausted`), `TooLarge` makes a restore
                // or merge go on in smaller commands.
                if (verdicts.is_restore || verdicts.is_merge)
                    && objection.has_failed
                    && verdicts.judge.is_exhausted()
                {
                    return Err(Refusal::new(Reason::TooLarge, message));
                }
                return Err(self.refuse(case, objection, verdicts));
            }

            // A table that replaces another one is judged twice: alone, and in comparison with the
            // old table. Do not give the same warning twice.
            let is_repeated = case.before.is_some()
                && verdicts.warnings.iter().any(|earlier| earlier.message == message);
            if verdicts.warnings.len() < WARNINGS_MAX && !is_repeated {
                let (side, Warehouse { id, name, .. }) = (case.named(), case.warehouse);
                let object = format!("{name}.{}", dotted(side.levels, Some(side.name)));
                let on = case.object.securable(*id);
                if objection.has_failed {
                    verdicts.failed.push(verdicts.warnings.len());
                }
                verdicts.warnings.push(Warning { on, object, rule: objection.rule, message });
            }
        }
        Ok(())
    }

    /// Records the objection that ends a command, and returns the error. Only a reader of the table
    /// gets the values that break the rule. Values that may come from another table's files are not
    /// recorded, and reach only a caller who may use all tables.
    fn refuse(
        &self,
        case: &FullCase<'_>,
        objection: Objection,
        verdicts: &mut RuleVerdicts,
    ) -> Refusal {
        let (side, is_new) = (case.named(), case.operation == Operation::Create);
        let mut own = case.object.securable(case.warehouse.id);
        // If a move is refused, the table stays in its old database, so the privileges there decide
        // who may read the values.
        let left = case.before.and_then(|it| keys::namespace(self.store, own.catalog, it.levels));
        own.database = left.map_or(own.database, |namespace| namespace.id);
        // If a creation is refused, a later object may get the same id. So record such a refusal
        // for all objects of the database (`ALL`), and not for that id.
        let is_known = !is_new && bindings::locate(self.store, own.catalog, own.object).is_some();
        let on = if is_known { own } else { Securable { object: ALL, ..own } };

        let is_own = self.has_own_files(case, is_known.then_some(own.object), verdicts);
        let values = verdicts.judge.values.get(&objection.rule).filter(|it| !it.is_empty());
        let values = values.map_or(String::new(), |it| format!(". Values: {}", plain(it)));
        let may_read = self.access().may(ObjectPrivilege::Select, on)
            && (is_own || self.uses_tables(on.catalog, ALL));
        let mut message = objection.message_on(case) + if may_read { &values } else { "" };
        if verdicts.is_restore
            && !objection.has_failed
            && BINDINGS.contains(self.store, &objection.rule)
        {
            message += RESTORE_ADVICE;
        }

        let Objection { rule, reason, has_failed, .. } = objection;
        verdicts.refused = Some(Refused {
            by: RefusalCount { rule, has_failed },
            on,
            object: format!("{}.{}", case.warehouse.name, dotted(side.levels, Some(side.name))),
            user: self.context.caller.name.clone(),
            reason: reason + if is_own { &values } else { "" },
        });
        Refusal::new(Reason::Forbidden, message)
    }

    /// Returns whether the rules have seen only files that the table has for itself. Rules judge a
    /// change before the table gets its new folders, and tables may share a metadata path. A new
    /// table has no `id`.
    fn has_own_files(&self, case: &FullCase<'_>, id: Option<u64>, verdicts: &RuleVerdicts) -> bool {
        let effects = case.summary.and_then(|summary| summary.effects.as_ref());
        let location = case.named().location;
        let reads_files = match case.summary {
            _ if verdicts.is_restore => false,
            Some(summary) => is_registered(summary) || effects.is_none_or(|it| it.snapshots > 0),
            None => case.operation == Operation::Rename,
        };
        if !reads_files {
            return true;
        }

        // A new table owns folders only if the caller has staged it.
        let is_staging = |owner: &Owner| {
            matches!(owner.holder, Holder::Staged { namespace, user, .. }
                if (namespace, user) == (case.object.namespace, self.context.caller.id))
        };
        let id = id.or_else(|| {
            owners::at(self.store, Part::Locations, location)
                .find(|id| OWNERS.get(self.store, id).as_ref().is_some_and(is_staging))
        });
        let owner = id.and_then(|id| OWNERS.get(self.store, &id));

        let path_owners = PathOwners::of_owner(self.store, id, owner.clone());
        // Only two kinds of folders are reserved for the table: its own (`Exclusive`) and, on a
        // branch, those that it has in the main catalog (`Inherited`).
        let is_own = |url: &str| match path_owners.of_folder(url) {
            PathOwner::Exclusive | PathOwner::Inherited => true,
            PathOwner::Claimed
            | PathOwner::Shared
            | PathOwner::Unowned
            | PathOwner::Unknown
            | PathOwner::Foreign => false,
        };

        let folders = owner.map(|owner| owner.folders).unwrap_or_default();
        let path = match effects {
            Some(effects) => effects.paths.iter().find(|it| it.is_metadata).map(|it| &it.url),
            None => folders.iter().find(|it| it.role == Role::Metadata).map(|it| &it.url),
        };
        // In a merge, the catalog has chosen the location.
        (verdicts.is_merge || is_own(location)) && path.is_none_or(|url| is_own(url))
    }

    /// Judges a drop or an erasure, which has no second side to compare with. Returns the size of
    /// the object's columns in bytes, by which `hear_of_content` limits its work.
    fn hear_of(
        &self,
        operation: Operation,
        (warehouse, levels, object): (&Warehouse, &[String], &Object),
        switches: &Switches<'_>,
    ) -> Result<usize, Refusal> {
        // A table that waits for its purge has no definition.
        let definition = DEFINITIONS.get(self.store, &object.id).unwrap_or_default();
        let side = Side::of(levels, object, &definition);
        let case = FullCase::of(self.store, operation, (warehouse, object), side);
        self.hear(&case, (switches, None))?;
        Ok(columns::bytes(&definition.columns))
    }

    /// Judges the drop of everything in a namespace, or in the whole warehouse.
    pub(super) fn hear_of_content(
        &self,
        warehouse: &Warehouse,
        top: Option<&Namespace>,
    ) -> Result<(), Refusal> {
        let levels = top.map_or(&[][..], |top| &top.levels);
        let switches = Switches::of(self.store, warehouse, top.cloned());

        // Without a rule that judges drops, a database of any size can go in one statement.
        if !guards::are_in(self.store, (warehouse.id, levels), &switches) {
            return Ok(());
        }

        let (mut count, mut bytes) = (0, 0);
        let mut spend = |more: usize| {
            (count, bytes) = (count + 1, bytes + more);
            if count <= JUDGED_MAX && (count == 1 || bytes <= columns::BYTES_MAX / 2) {
                return Ok(());
            }
            let message = format!(
                "Commit rules evaluate each drop here, so one statement drops at most {JUDGED_MAX} \
                 tables, views and databases, and fewer if they are very wide. Drop a part of them \
                 first, or end the rules"
            );
            Err(Refusal::new(Reason::Forbidden, message))
        };

        let mut places = vec![top.map_or(warehouse.id, |top| top.id)];
        while let Some(id) = places.pop() {
            for (_, child) in NAMESPACE_NAMES.scan_prefix(self.store, &(warehouse.id, id)) {
                spend(0)?;
                places.push(child);
            }
            let Some(namespace) = NAMESPACES.get(self.store, &id) else { continue };
            let levels = namespace.levels.clone();
            let switches = Switches::of(self.store, warehouse, Some(namespace));
            for (_, entry) in OBJECT_NAMES.scan_prefix(self.store, &id) {
                let Some(object) = OBJECTS.get(self.store, &entry.id) else { continue };
                spend(self.hear_of(Operation::Drop, (warehouse, &levels, &object), &switches)?)?;
            }
        }
        Ok(())
    }

    /// Judges the removal of a table from all earlier moments (its *erasure*). The table and its
    /// namespace may both be dropped already, so the nearest namespace that exists gives the rules.
    pub(super) fn hear_of_erasure(&self, warehouse: &Warehouse, id: u64) -> Result<(), Refusal> {
        let Some(found) = bindings::locate(self.store, warehouse.id, id) else { return Ok(()) };
        let dropped = || removal::dropped(self.store, id).map(|(_, dropped)| dropped.object);
        let Some(object) = OBJECTS.get(self.store, &id).or_else(dropped) else { return Ok(()) };
        let levels = &found.levels;
        let nearest = (1..=levels.len())
            .rev()
            .find_map(|depth| keys::namespace(self.store, warehouse.id, &levels[..depth]));
        let switches = Switches::of(self.store, warehouse, nearest);
        self.hear_of(Operation::Erase, (warehouse, levels, &object), &switches).map(drop)
    }

    /// Records the warnings of the rules, and adds them to the answer to a statement.
    pub(super) fn warned(&mut self, mut reply: Reply, is_sql: bool) -> Reply {
        let RuleVerdicts { warnings, failed, .. } = self.verdicts.take();
        for (at, Warning { on, object, rule, message }) in warnings.into_iter().enumerate() {
            let counted = if failed.contains(&at) { Counted::Failure } else { Counted::Warning };
            counts::count(self.store, &rule, counted, self.stamp.time_us);
            let (action, rule) = ("rule warning", Some([rule.as_str(), message.as_str()]));
            let who = (self.stamp, self.context.caller.name.as_str());
            let event = Event { action, rule, ..Event::default() };
            changes::tell(self.store, who, (on, object), &event);
            if is_sql {
                reply = reply.with_warning(errors::RULE_VIOLATED.number, message);
            }
        }
        reply
    }

    /// Checks the privilege for the change of a binding, and applies it.
    pub(super) fn bind(&mut self, name: String, edit: Edit) -> Result<(), Refusal> {
        let (user, changed) = (self.context.caller.name.clone(), self.stamp);
        let (action, binding) = match (edit, BINDINGS.get(self.store, &name)) {
            (Edit::Create { .. }, Some(_)) => {
                let message = format!("Commit rule '{name}' already exists");
                return Err(Refusal::new(Reason::NamespaceExists, message));
            }
            (_, Some(old)) if bindings::locate(self.store, old.warehouse, old.place).is_none() => {
                let message = "The database of the rule is being dropped. Try again in a moment";
                return Err(Refusal::new(Reason::Busy, message));
            }
            (Edit::Create { rule, warehouse, place, settings, warns }, None) => {
                self.check_bindings(warehouse, place)?;
                let new = Binding { rule, warehouse, place, settings, warns, user, changed };
                (CREATE, new)
            }
            (_, None) => {
                let message = format!("Unknown commit rule '{name}'. See SHOW COMMIT RULES");
                return Err(Refusal::new(Reason::NoWarehouse, message));
            }
            (Edit::Alter { rule, settings, warns }, Some(mut old)) => {
                for (name, value) in settings {
                    match value.is_empty() {
                        true => old.settings.remove(&name),
                        false => old.settings.insert(name, value),
                    };
                }
                let (rule, warns) = (rule.unwrap_or(old.rule), warns.unwrap_or(old.warns));
                ("alter commit rule", Binding { rule, warns, user, changed, ..old })
            }
            (Edit::Drop, Some(old)) => (DROP, old),
        };

        let gone = || Refusal::new(Reason::NoTable, "The object of the rule was dropped");
        let found = bindings::locate(self.store, binding.warehouse, binding.place);
        // A table that has lost its definition can no longer be recovered.
        let found =
            found.filter(|it| !it.is_dropped || DEFINITIONS.contains(self.store, &binding.place));
        let found = found.ok_or_else(gone)?;

        // A refusal must not reveal the name of an object that the caller cannot see.
        let is_seen = self.access().sees(found.on);
        let called = if is_seen { found.full_name() } else { format!("of commit rule {name}") };
        self.access().check(ObjectPrivilege::Alter, found.on, &called)?;

        let bytes: usize = binding.settings.iter().map(|(key, text)| key.len() + text.len()).sum();
        if bytes > SETTINGS_BYTES_MAX {
            let message = format!(
                "The properties have {bytes} bytes, a commit rule can have {SETTINGS_BYTES_MAX}"
            );
            return Err(Refusal::new(Reason::TooLarge, message));
        }
        if binding.rule == expression::RULE && action != DROP {
            expression::check(&binding.settings)
                .map_err(|why| Refusal::new(Reason::Invalid, why))?;
        }

        match action {
            DROP => drop(bindings::remove(self.store, &name)),
            _ => BINDINGS.put(self.store, &name, &binding),
        }
        self.note_author(found.on, &name, action != DROP);
        if action == CREATE {
            self.note_exposure(found.on, &name);
        }

        let text = format!("USING {}{}", binding.rule, if binding.warns { " WARN" } else { "" });
        let rule = Some([name.as_str(), text.as_str()]);
        let who = (self.stamp, self.context.caller.name.as_str());
        let event = Event { action, rule, ..Event::default() };
        changes::tell(self.store, who, (found.on, found.full_name()), &event);
        Ok(())
    }

    /// Checks that one more binding of the caller leaves room for other users. `count` is the
    /// number of bindings that the warehouse has.
    fn check_share(&self, warehouse: u64, count: usize) -> Result<(), Refusal> {
        let is_own = |name: &String| {
            BINDINGS.get(self.store, name).is_some_and(|it| it.user == self.context.caller.name)
        };
        let own = || bindings::in_warehouse(self.store, warehouse).filter(is_own).count();
        if count < USER_BINDINGS_MAX
            || self.access().may(ObjectPrivilege::Alter, Securable::catalog(warehouse))
            || count < USERS_BINDINGS_MAX && own() < USER_BINDINGS_MAX
        {
            return Ok(());
        }
        let message = format!(
            "Without ALTER on the catalog, a user can have {USER_BINDINGS_MAX} commit rules in it, \
             until it has {USERS_BINDINGS_MAX} in all. Drop one, or bind one rule to the database"
        );
        Err(Refusal::new(Reason::TooLarge, message))
    }

    /// Checks that a place can have another binding.
    fn check_bindings(&self, warehouse: u64, place: u64) -> Result<(), Refusal> {
        let count = bindings::in_warehouse(self.store, warehouse).count();
        if BY_PLACE.keys(self.store, &(warehouse, place)).count() < PLACE_BINDINGS_MAX
            && count < WAREHOUSE_BINDINGS_MAX
        {
            return self.check_share(warehouse, count);
        }
        let message = format!(
            "An object can have {PLACE_BINDINGS_MAX} commit rules, and a catalog \
             {WAREHOUSE_BINDINGS_MAX} in all. Drop one first"
        );
        Err(Refusal::new(Reason::TooLarge, message))
    }
}

/// Runs the `command` that changes the binding with this name, and tells the host which rules must
/// stay installed. A draft cannot do that.
pub(super) fn retaining(
    store: &mut dyn WriteStore,
    name: &String,
    command: impl FnOnce(&mut dyn WriteStore) -> Result<Reply, Failure>,
) -> Result<Reply, Failure> {
    let old = BINDINGS.get(store, name).map(|binding| binding.rule);
    let reply = command(store)?;
    let new = BINDINGS.get(store, name).map(|binding| binding.rule);
    // Expressions run in the catalog itself. Any other rule is a component that the host keeps.
    if new != old
        && let Some(new) = &new
        && new != expression::RULE
    {
        quorate_guest::rules::retain(store, new).map_err(|why| {
            Failure::of(errors::OTHER, format!("Commit rule '{name}' cannot use {new}: {why}"))
        })?;
    }
    if let Some(old) = &old {
        bindings::release(store, old);
    }
    Ok(reply)
}
