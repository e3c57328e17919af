//! Weighs what a version would make of the jobs that wait.

use quorate_wire::layout::QueueLayout;
use quorate_wire::schedule::SCHEDULE_QUEUES;

use super::merge::{Merge, Rigour};
use super::review::{Entry, Reviewer};
use super::stored::Values;
use super::{RowChange, Weight};
use crate::faults::{Repair, lacks};
use crate::types::ViewError;

fn entry(queue: &QueueLayout) -> Entry {
    Entry { key: queue.key, row: queue.payload }
}

impl Reviewer<'_> {
    pub(super) fn jobs(&mut self) -> Result<(), ViewError> {
        self.plain_jobs()?;
        if !self.circumstances.is_strict || lacks(Repair::ComparedJobs) {
            return Ok(());
        }
        let declared = self.version.layout.extension.as_ref().map_or(&[][..], |it| &it.queues);
        for queue in declared {
            self.queue(queue)?;
        }
        for queue in self.recorded.queues.clone() {
            // The activation removes the job of a schedule that is gone.
            let is_left_out = !queue.name.starts_with(SCHEDULE_QUEUES)
                && declared.iter().all(|own| own.name != queue.name);
            if is_left_out && self.has_jobs(&queue.name)? {
                self.left_out_queue(queue);
            }
        }
        Ok(())
    }

    fn has_jobs(&self, queue: &str) -> Result<bool, ViewError> {
        match self.rows {
            Some(rows) => Ok(rows.first(Values::Queue(queue))?.is_some()),
            None => Ok(self.recorded.queues.iter().any(|recorded| recorded.name == queue)),
        }
    }

    fn queue(&mut self, queue: &QueueLayout) -> Result<(), ViewError> {
        let name = &queue.name;
        let has_jobs = self.has_jobs(name)?;
        let old = self.recorded.queues.iter().find(|old| has_jobs && old.name == *name).map(entry);
        let (recorded, declared) = (&self.record.nodes, &self.version.layout.nodes);
        let doubt = self.doubt();
        let mut merge = Merge::new(recorded, declared, Rigour::Strict, &mut self.next.nodes);
        merge.doubt = doubt;
        let Entry { key, row: payload } = merge.entries(old, Some(entry(queue)), "payload");
        let mut changes = merge.changes;
        self.next_extension.queues.push(QueueLayout { name: name.clone(), key, payload });
        if !has_jobs {
            return Ok(());
        }

        if old.is_none() {
            changes.push(RowChange::unproven("the layout of its waiting jobs is not recorded"));
        }
        self.try_values(Values::Queue(name), queue.payload, &mut changes)?;
        for RowChange { weight, text } in changes {
            let advice = match weight {
                Weight::Misread if name.starts_with(SCHEDULE_QUEUES) => {
                    " (wait until its run has ended, or give the schedule another name)"
                }
                Weight::Misread => " (keep this queue for the jobs that wait, and add another one)",
                _ => "",
            };
            self.review
                .changes
                .push(RowChange::new(weight, format!("queue {name}: {text}{advice}")));
        }
        Ok(())
    }

    /// Weighs waiting jobs whose queue the version lacks, and keeps their layout.
    fn left_out_queue(&mut self, queue: QueueLayout) {
        let name = &queue.name;
        let layout = &self.version.layout;
        if layout.runs_jobs && layout.extension.is_none() {
            // Such a version knows no queues, and passes every job to its one function.
            let text = format!("queue {name}: this version would run its jobs without their types");
            self.review.changes.push(RowChange::unproven(text));
        } else if !self.recorded.unused_queues.contains(name) {
            let text = format!("queue {name}: it is gone, and its jobs fail until it is back");
            self.review.changes.push(RowChange::new(Weight::Unused, text));
        }

        let mut copy = Merge::new(&self.record.nodes, &[], Rigour::Lenient, &mut self.next.nodes);
        let Entry { key, row: payload } = copy.entries(Some(entry(&queue)), None, "");
        self.next_extension.unused_queues.insert(name.clone());
        self.next_extension.queues.push(QueueLayout { key, payload, ..queue });
    }

    /// Weighs the jobs of `put_job`, whose payloads have no layout.
    fn plain_jobs(&mut self) -> Result<(), ViewError> {
        let (Some(rows), false) = (self.rows, self.version.is_assumed) else { return Ok(()) };
        let is_strict = self.circumstances.is_strict;
        let decoder = self.version.layout.extension.as_ref().and_then(|it| it.job_decoder);
        self.next_extension.job_decoder = decoder;
        let first = if is_strict { rows.first_plain_job()? } else { rows.first_due_job()? };
        let Some(key) = first else { return Ok(()) };
        self.next_extension.job_decoder = decoder.or(self.recorded.job_decoder);

        let waiting = format!("jobs such as '{}' wait", key.escape_ascii());
        let change = if !self.version.layout.runs_jobs {
            self.next_extension.has_unused_jobs = true;
            let text =
                format!("{waiting}, and this version has no #[run_job]; quorate.jobs lists them");
            (!self.recorded.has_unused_jobs).then(|| RowChange::new(Weight::Unused, text))
        } else if self.recorded.job_decoder.zip(decoder).is_some_and(|(old, new)| old != new) {
            let text = format!("{waiting}, and the source that decodes them has changed");
            (!lacks(Repair::ComparedJobs)).then(|| RowChange::unproven(text))
        } else {
            let text = format!("{waiting}, whose payloads have no type (use a JobQueue)");
            let has_same_decoder = decoder.is_some() && decoder == self.recorded.job_decoder;
            let weight = if has_same_decoder { Weight::NotChecked } else { self.doubt() };
            is_strict.then(|| RowChange::new(weight, text))
        };
        self.review.changes.extend(change);
        Ok(())
    }
}
