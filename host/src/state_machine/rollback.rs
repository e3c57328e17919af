//! Tells before an activation whether it could be undone.

use quorate_wire::Description;

use super::MachineView;

impl MachineView {
    /// Returns the reason why the active module could not be activated again after `next` has
    /// replaced it and migrated the rows. Returns `None` if it could.
    pub fn rollback_obstacle(&self, next: &Description) -> Option<String> {
        let Some(active) = self.active() else { return Some("no module is active now".to_owned()) };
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
