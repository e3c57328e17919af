//! Tells before an activation whether it could be undone.

use quorate_wire::Description;

use super::MachineView;

impl MachineView {
    /// Returns the reason why the default module could not be activated again after `next` has
    /// replaced it and migrated the rows. Returns `None` if it could.
    pub fn rollback_obstacle(&self, next: &Description) -> Option<String> {
        self.rollback_obstacle_at(None, next)
    }

    /// Works as [`rollback_obstacle`](Self::rollback_obstacle), for any [`place`](Self::place).
    pub fn rollback_obstacle_at(&self, place: Option<&str>, next: &Description) -> Option<String> {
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
