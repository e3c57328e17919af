//! Executes statements about modules.

pub(super) mod listing;
pub(super) mod module_log;
mod order;
mod plan;
pub(super) mod reasons;

use std::fs::OpenOptions;
use std::io::{ErrorKind, Read};
use std::os::unix::fs::OpenOptionsExt;

use bytes::Bytes;
use quorate_sql::{ModuleStatement, ModuleVersion, RollbackModule};
use quorate_wire::{Api, Body, Column, Failure, Reply, Rows, errors};
use rustix::fs::OFlags;

pub(super) use self::order::Order;
use super::{Services, blocking, permission};
use crate::cluster::modules::install::{MODULE_BYTES_MAX, install, renew};
use crate::maintenance::shadow::{ENTRIES_DEFAULT, ENTRIES_MAX, ShadowError, ShadowOptions};
use crate::session::{Answer, StatementContext};
use crate::state_machine::{MachineView, ModuleStatus, SIGNATURE_BYTES_MAX};
use crate::types::{HostCommand, ModuleCommand, ModuleDigest, PlaceCommand, ViewError};

impl Services {
    pub(super) async fn run_lifecycle(
        &self,
        context: StatementContext,
        statement: ModuleStatement,
    ) -> Result<Answer, Failure> {
        self.check_privileges(&context, permission::of_lifecycle(&statement)).await?;
        if !matches!(statement, ModuleStatement::Install { .. }) {
            self.barrier.wait(&context).await?;
        }
        let view = self.cluster.machine().view();
        let (mut activation, about) = (None, HostCommand::ModuleCommand);
        let command = match statement {
            ModuleStatement::Install { file, signature } => {
                return self.install_file(context, file, signature).await;
            }
            ModuleStatement::Activate(wanted) => {
                let command = activation.insert(Order::activation(&view, &wanted)?).command();
                let module = find(&view, &wanted.module)?;
                renew(&self.cluster, &context.caller, module, context.deadline).await?;
                command
            }
            ModuleStatement::Rollback(wanted) => {
                let order = self.back(&view, wanted).await?;
                activation.insert(order).command()
            }
            ModuleStatement::Cancel => {
                PlaceCommand::CancelScheduled.at(order::scheduled_place(&view, None)?)
            }
            ModuleStatement::CancelOf(name) => {
                let place = order::scheduled_place(&view, Some(name.as_str()))?;
                PlaceCommand::CancelScheduled.at(place)
            }
            ModuleStatement::Deactivate { name, from: None } => {
                about(ModuleCommand::Deactivate { name })
            }
            ModuleStatement::Deactivate { name, from: Some(from) } => {
                let expected = find(&view, &from)?.manifest.digest;
                about(ModuleCommand::DeactivateVersion { name, expected })
            }
            ModuleStatement::Retire(module) => {
                about(ModuleCommand::Retire { digest: find(&view, &module)?.manifest.digest })
            }
            ModuleStatement::Purge(name) => about(ModuleCommand::Purge { name }),
            question => return self.tell(context, view, question).await,
        };
        match (self.cluster.run(&context.caller, command, context.deadline).await, activation) {
            (Ok(lsn), Some(order)) => Ok(Answer::new(self.ordered(&context, &order).await, lsn.0)),
            (Ok(lsn), None) => Ok(Answer::new(Reply::done(), lsn.0)),
            (Err(failure), Some(order)) => {
                Err(self.refused(&context, view.lsn(), &order, failure).await)
            }
            (Err(failure), None) => Err(failure),
        }
    }

    /// Returns the reply to an accepted order, which warns if the module is not active yet.
    async fn ordered(&self, context: &StatementContext, order: &Order) -> Reply {
        let machine = self.cluster.machine();
        let to = order.request.to;

        // No other activation waits for this frontend, which may be unable to run the module yet.
        let target = machine.view().modules().into_iter().find(|it| it.manifest.digest == to);
        let may_convert = target.is_some_and(|ModuleStatus { description, manifest, .. }| {
            let layout = Api::of_description(&manifest.description).and_then(|api| api.layout);
            !description.serves.is_empty() && layout.is_some_and(|it| !it.conversions.is_empty())
        });
        if may_convert && self.barrier.catch_up(context.deadline).await.is_ok() {
            let view = machine.view();
            let scheduled = view.place(order.place()).scheduled.as_ref();
            if scheduled.is_some_and(|it| it.is_converting() && it.order.to == to) {
                let message = "the module becomes active when its tables are converted; SHOW MODULES \
                               has the progress";
                return Reply::done().with_warning(errors::OTHER.number, message);
            }
        }
        Reply::done()
    }

    /// Answers a statement that only reads.
    async fn tell(
        &self,
        context: StatementContext,
        view: MachineView,
        question: ModuleStatement,
    ) -> Result<Answer, Failure> {
        let lsn = view.lsn().0;
        let rows = match question {
            ModuleStatement::Show(module) => {
                let mut rows = listing::module(&view, &find(&view, &module)?);
                self.add_stop(&context, &view, &mut rows);
                rows
            }
            ModuleStatement::History => {
                let mut rows = blocking(&self.cluster, move || listing::history(&view)).await?;
                self.add_refusals(&context, &mut rows);
                rows
            }
            ModuleStatement::Check { module, beside, limit } => {
                let beside = order::is_beside(&view, &module.name, beside);
                let digest = find(&view, &module)?.manifest.digest;
                // The view keeps old versions of rows, and a check can take long.
                drop(view);
                self.check(context, digest, beside, limit).await?
            }
            ModuleStatement::ExplainActivate(wanted) => {
                let order = Order::activation(&view, &wanted)?;
                blocking(&self.cluster, move || plan::explain(&view, &order)).await?
            }
            ModuleStatement::ExplainRollback(wanted) => {
                let order = self.back(&view, wanted).await?;
                blocking(&self.cluster, move || plan::explain(&view, &order)).await?
            }
            _ => {
                let mut rows = listing::modules(&view);
                self.add_stop(&context, &view, &mut rows);
                rows
            }
        };
        Ok(Answer::new(Reply::from(Body::Rows(rows)), lsn))
    }

    async fn install_file(
        &self,
        context: StatementContext,
        file: String,
        signature: Option<String>,
    ) -> Result<Answer, Failure> {
        let read = move || Ok((read_component(&file)?, read_signature(&file, signature)?));
        let (component, signature) = blocking(&self.cluster, read).await?;
        let (user, deadline) = (&context.caller, context.deadline);
        let installed = install(&self.cluster, user, component, signature, deadline).await?;
        let mut reply = Reply::affected(1);
        let view = self.cluster.machine().view();
        for node in view.membership().membership().voter_ids() {
            if !installed.acknowledgements.contains_key(&node) {
                let name = listing::frontend_name(&view, node);
                let message = format!("frontend {name} has not answered yet; see SHOW MODULE");
                reply = reply.with_warning(errors::OTHER.number, message);
            }
        }
        for (node, refusal) in installed.acknowledgements {
            if let Some(refusal) = refusal {
                reply = reply.with_warning(
                    errors::UNUSABLE_MODULE.number,
                    format!("frontend {node} cannot run it: {refusal}"),
                );
            }
        }
        Ok(Answer::new(reply, installed.lsn.0))
    }

    async fn back(&self, view: &MachineView, wanted: RollbackModule) -> Result<Order, Failure> {
        let view = view.clone();
        blocking(&self.cluster, move || Order::rollback(&view, &wanted)).await
    }

    /// Runs a module on copies of the state and returns the findings.
    async fn check(
        &self,
        context: StatementContext,
        digest: ModuleDigest,
        beside: bool,
        limit: Option<u64>,
    ) -> Result<Rows, Failure> {
        let shadows = self.shadows.as_ref().ok_or_else(|| {
            Failure::of(
                errors::UNSUPPORTED,
                "this frontend keeps its state in memory only, and CHECK MODULE needs copies on a \
                 disk",
            )
        })?;
        if self.cluster.node().proposer().is_full() {
            let message = "the disk of this frontend is nearly full, and CHECK MODULE needs copies \
                           of the state; make room on it, or run the statement on another frontend";
            return Err(Failure::of(errors::DISK_FULL, message));
        }
        let entries = limit.unwrap_or(ENTRIES_DEFAULT).min(ENTRIES_MAX);
        let deadline = self.evaluator.system_deadline(context.deadline);
        let run = shadows.begin(ShadowOptions { module: digest, beside, entries, deadline });
        let done = match run {
            // If this future is dropped, `run` is dropped too, and the check ends.
            Ok(run) => run.report().await,
            Err(error) => Err(error),
        };
        let report = done.map_err(|error| {
            let code = match &error {
                ShadowError::Stopped => errors::INTERRUPTED,
                ShadowError::Deadline => errors::TIMEOUT,
                ShadowError::Load(_) => errors::UNUSABLE_MODULE,
                _ => errors::OTHER,
            };
            Failure::of(code, error.to_string())
        })?;
        let rows = report.remarks.into_iter().map(|remark| {
            vec![remark.weight.name().into(), remark.subject.into(), remark.finding.into()]
        });
        let columns = ["Severity", "Subject", "Finding"].map(Column::text).to_vec();
        Ok(Rows { columns, rows: rows.collect() })
    }
}

fn read_component(file: &str) -> Result<Bytes, Failure> {
    read_regular(file, MODULE_BYTES_MAX).map(Bytes::from)
}

/// Returns the signature in the file `path`. Without `path`, returns the signature in
/// `<file>.minisig`, or none if that does not exist.
fn read_signature(file: &str, path: Option<String>) -> Result<Option<String>, Failure> {
    let beside = path.is_none();
    let path = path.unwrap_or_else(|| format!("{file}.minisig"));
    if beside && std::fs::metadata(&path).is_err_and(|error| error.kind() == ErrorKind::NotFound) {
        return Ok(None);
    }
    let text = String::from_utf8(read_regular(&path, SIGNATURE_BYTES_MAX)?);
    text.map(Some).map_err(|_| {
        let message = format!("'{path}' is not a minisign signature: it is not a text file");
        Failure::of(errors::UNUSABLE_MODULE, message)
    })
}

/// Reads a regular file of at most `bytes_max` bytes on this frontend. A device or a pipe could
/// block this thread or never end, and the length of a file can be wrong, as in `/proc`.
fn read_regular(path: &str, bytes_max: usize) -> Result<Vec<u8>, Failure> {
    let read = || {
        if !std::fs::metadata(path)?.is_file() {
            return Err(std::io::Error::other("it is not a regular file"));
        }
        // The path can lead to something else by now, which must not block either.
        let flags = OFlags::NONBLOCK.bits().cast_signed();
        let file = OpenOptions::new().read(true).custom_flags(flags).open(path)?;
        let mut bytes = Vec::new();
        file.take(bytes_max as u64 + 1).read_to_end(&mut bytes)?;
        Ok(bytes)
    };
    let bytes = read().map_err(|error| {
        let message = format!("cannot read '{path}' on this frontend: {error}");
        Failure::of(errors::UNREADABLE_FILE, message)
    })?;
    if bytes.len() > bytes_max {
        let message = format!("'{path}' has more than the {bytes_max} bytes that are accepted");
        return Err(Failure::of(errors::UNUSABLE_MODULE, message));
    }
    Ok(bytes)
}

fn find(view: &MachineView, wanted: &ModuleVersion) -> Result<ModuleStatus, Failure> {
    let found = view.modules().into_iter().find(|module| {
        module.description.name == wanted.name && module.description.version == wanted.version
    });
    found.ok_or_else(|| {
        let message = format!("module '{wanted}' is not installed; SHOW MODULES lists them");
        Failure::of(errors::UNUSABLE_MODULE, message)
    })
}

pub(super) fn unreadable(error: ViewError) -> Failure {
    Failure::of(errors::OTHER, error.to_string())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::fs;

    use super::*;

    #[test]
    fn only_a_regular_file_up_to_the_limit_is_read() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
        let pipe = std::process::Command::new("mkfifo").arg(path("pipe")).status().unwrap();
        assert!(pipe.success());
        for path in ["/dev/zero", "/dev/null", &path("pipe"), &path("")] {
            let failure = read_component(path).unwrap_err();
            assert_eq!(failure.code, errors::UNREADABLE_FILE.number, "{path}");
            assert!(failure.message.contains("not a regular file"), "{path}: {failure}");
            let failure = read_signature("module", Some(path.to_owned())).unwrap_err();
            assert!(failure.message.contains("not a regular file"), "{path}: {failure}");
        }
        fs::write(path("fits"), vec![7; 100]).unwrap();
        assert_eq!(read_regular(&path("fits"), 100).unwrap(), [7; 100]);
        let failure = read_regular(&path("fits"), 99).unwrap_err();
        assert_eq!(failure.code, errors::UNUSABLE_MODULE.number);
        assert!(failure.message.contains("more than the 99 bytes"), "{failure}");
        let failure = read_component(&path("missing")).unwrap_err();
        assert_eq!(failure.code, errors::UNREADABLE_FILE.number);
    }

    #[test]
    fn a_signature_beside_the_module_is_optional_and_a_named_one_is_not() {
        let folder = tempfile::tempdir().unwrap();
        let module = folder.path().join("m.wasm").to_str().unwrap().to_owned();
        assert_eq!(read_signature(&module, None), Ok(None));
        assert!(read_signature(&module, Some(format!("{module}.minisig"))).is_err());
        fs::write(format!("{module}.minisig"), "signed").unwrap();
        assert_eq!(read_signature(&module, None), Ok(Some("signed".to_owned())));
    }
}
