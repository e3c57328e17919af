//! Executes statements about modules.

pub(super) mod listing;
mod plan;
pub(super) mod reasons;

use std::fs::OpenOptions;
use std::io::{ErrorKind, Read};
use std::os::unix::fs::OpenOptionsExt;

use bytes::Bytes;
use quorate_sql::{
    ActivateModule, ModuleFrom, ModuleGate, ModuleStatement, ModuleTime, ModuleVersion,
    RollbackModule,
};
use quorate_wire::{Body, Column, Description, Failure, Reply, Rows, errors};
use rustix::fs::OFlags;

use super::{Services, blocking, permission};
use crate::cluster::modules::install::{MODULE_BYTES_MAX, install};
use crate::maintenance::shadow::{ENTRIES_DEFAULT, ENTRIES_MAX, ShadowError, ShadowOptions};
use crate::session::{Answer, StatementContext};
use crate::state_machine::{MachineView, ModuleStatus, SIGNATURE_BYTES_MAX};
use crate::types::{
    AckPolicy, ActivationRequest, ActivationTime, BreakToken, BreakingApproval, HostCommand, Lsn,
    ModuleCommand, ModuleDigest, ViewError,
};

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
        let command = match statement {
            ModuleStatement::Install { file, signature } => {
                return self.install_file(context, file, signature).await;
            }
            ModuleStatement::Activate(wanted) => ModuleCommand::Activate(order(&view, &wanted)?),
            ModuleStatement::Rollback(wanted) => {
                ModuleCommand::Activate(self.back(&view, wanted).await?)
            }
            ModuleStatement::Cancel => ModuleCommand::CancelScheduled,
            ModuleStatement::Retire(module) => {
                ModuleCommand::Retire { digest: find(&view, &module)?.manifest.digest }
            }
            ModuleStatement::Purge(name) => ModuleCommand::Purge { name },
            question => return self.tell(context, view, question).await,
        };
        let proposed = HostCommand::ModuleCommand(command.clone());
        match (self.cluster.run(&context.caller, proposed, context.deadline).await, command) {
            (Ok(lsn), _) => Ok(Answer::new(Reply::done(), lsn.0)),
            (Err(failure), ModuleCommand::Activate(order)) => {
                Err(self.refused(&context, view.lsn(), &order, failure).await)
            }
            (Err(failure), _) => Err(failure),
        }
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
            ModuleStatement::Check { module, limit } => {
                let digest = find(&view, &module)?.manifest.digest;
                // The view keeps old versions of rows, and a check can take long.
                drop(view);
                self.check(context, digest, limit).await?
            }
            ModuleStatement::ExplainActivate(wanted) => {
                plan::explain(&view, &order(&view, &wanted)?)?
            }
            ModuleStatement::ExplainRollback(wanted) => {
                let order = self.back(&view, wanted).await?;
                plan::explain(&view, &order)?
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

    /// Returns the request to activate the module that was active before the current one. It waives
    /// the check for breaking changes, because clients know that module.
    async fn back(
        &self,
        view: &MachineView,
        wanted: RollbackModule,
    ) -> Result<ActivationRequest, Failure> {
        let expected = expected(view, wanted.from.as_ref())?;
        let state = view.clone();
        let to = blocking(&self.cluster, move || previous(&state)).await?;
        Ok(ActivationRequest {
            ack_policy: required(wanted.gate),
            approval: BreakingApproval::Waived,
            ..ActivationRequest::new(to, expected)
        })
    }

    /// Runs a module on copies of the state and returns the findings.
    async fn check(
        &self,
        context: StatementContext,
        digest: ModuleDigest,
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
        let deadline = context.deadline.into_std();
        let run = shadows.begin(ShadowOptions { module: digest, entries, deadline });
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

/// Converts a statement to the request that is written to the log.
fn order(view: &MachineView, wanted: &ActivateModule) -> Result<ActivationRequest, Failure> {
    let approval = match &wanted.breaking {
        None => BreakingApproval::None,
        Some(text) => BreakToken::parse(text).map(BreakingApproval::Token).ok_or_else(|| {
            let message = format!(
                "'{text}' is not a token, which has 16 hexadecimal digits; EXPLAIN ACTIVATE MODULE \
                 shows it"
            );
            Failure::of(errors::OTHER, message)
        })?,
    };
    let when = match wanted.time {
        ModuleTime::Now => ActivationTime::Now,
        ModuleTime::AtLsn(lsn) => ActivationTime::AtLsn(Lsn(lsn)),
        ModuleTime::After(seconds) => ActivationTime::After(seconds.saturating_mul(1_000_000)),
    };
    let to = find(view, &wanted.module)?.manifest.digest;
    let expected = expected(view, wanted.from.as_ref())?;
    Ok(ActivationRequest { to, expected, ack_policy: required(wanted.gate), when, approval })
}

/// Returns the module that must be active when the activation is applied. It is the module after
/// FROM, or without FROM the currently active module. If another module is activated meanwhile, the
/// activation is refused.
fn expected(
    view: &MachineView,
    from: Option<&ModuleFrom>,
) -> Result<Option<ModuleDigest>, Failure> {
    let active = view.active();
    let digest = active.map(|active| active.digest);
    let named = match from {
        None => return Ok(digest),
        Some(ModuleFrom::Nothing) => None,
        Some(ModuleFrom::Module(module)) => Some(find(view, module)?.manifest.digest),
    };
    if named == digest {
        return Ok(digest);
    }
    let active = active.map_or_else(
        || "no module".to_owned(),
        |active| {
            let Description { name, version, .. } = active.module.description();
            format!("'{name}@{version}'")
        },
    );
    let wanted = match from {
        Some(ModuleFrom::Module(module)) => format!("'{module}'"),
        _ => "no module".to_owned(),
    };
    let message = format!("FROM says {wanted}, but {active} is active; check the plan again");
    Err(Failure::of(errors::OTHER, message))
}

fn required(ack_policy: ModuleGate) -> AckPolicy {
    match ack_policy {
        ModuleGate::All => AckPolicy::All,
        ModuleGate::Quorum => AckPolicy::Quorum,
        ModuleGate::Force => AckPolicy::One,
    }
}

fn previous(view: &MachineView) -> Result<ModuleDigest, Failure> {
    view.previous().map_err(unreadable)?.ok_or_else(|| {
        Failure::of(
            errors::UNUSABLE_MODULE,
            "there is nothing to roll back to: no module was active before the present one",
        )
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
