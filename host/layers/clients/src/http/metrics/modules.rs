//! The metrics about each active module.

use super::Text;
use crate::session::ModuleStanding;

pub(super) fn of_modules(modules: &[ModuleStanding], text: &mut Text) {
    let metric = "quorate_module_active";
    text.metric(metric, "gauge", "The active modules; always 1.");
    for ModuleStanding { name, version, is_beside, .. } in modules {
        let kind = if *is_beside { "beside" } else { "default" };
        let labels = [("module", name.as_str()), ("version", version.as_str()), ("kind", kind)];
        text.value(metric, &labels, 1);
    }
    let metric = "quorate_module_migration_stopped";
    text.metric(metric, "gauge", "1 if a step of the module's migration has failed.");
    for ModuleStanding { name, has_stopped, .. } in modules {
        text.value(metric, &[("module", name.as_str())], u8::from(*has_stopped));
    }
}
