//! The schedules of a script.

use quorate_guest::Key;
use quorate_guest::layout::{NodeId, Nodes};
use quorate_guest::schedule::ScheduleDeclaration;
use quorate_guest::service::{
    DescribedEntry, EntryTypes, JobHandler, ValueBytes, schedule_handler,
};

use super::program;
use super::scope::{self, Scope, Store};
use super::values::Converted;
use crate::declared::DeclaredSchedule;
use crate::engine::Value;

impl DeclaredSchedule {
    pub fn declaration(&self) -> ScheduleDeclaration {
        ScheduleDeclaration {
            name: self.name.clone(),
            expression: self.expression.clone(),
            time_zone: self.time_zone.clone(),
        }
    }

    pub fn handler(&'static self) -> JobHandler {
        let types = Some(EntryTypes::Described(self));
        schedule_handler(self.declaration(), types, move |context, store, time_us, cursor| {
            let store = Store::Write(store);
            Scope { kind: "a schedule", context: Some(&|| context), has_seed: true, store }
                .run(|| self.step(time_us, cursor))
        })
    }

    fn step(&self, time_us: u64, cursor: Option<ValueBytes>) -> Converted<Option<ValueBytes>> {
        let cursor_type = program().declared.type_at(self.cursor);
        let time = Value::of_number((time_us / 1000) as f64);
        let cursor = match cursor {
            Some(packed) => cursor_type.to_script(&packed.0)?,
            None => Value::NULL,
        };

        let next = scope::call(self.function, &[time, cursor, program().context.clone()])?;
        if next.is_nothing() {
            return Ok(None);
        }
        Ok(Some(ValueBytes(cursor_type.of_script(&next, "the cursor")?)))
    }
}

impl DescribedEntry for DeclaredSchedule {
    fn key_parts(&self, nodes: &mut Nodes) -> Vec<NodeId> {
        <String as Key>::stored_parts(nodes)
    }

    fn value(&self, nodes: &mut Nodes) -> NodeId {
        program().declared.type_at(self.cursor).node(nodes)
    }
}
