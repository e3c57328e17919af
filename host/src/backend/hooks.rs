//! Verifies webhooks, and proposes them for the hooks of modules.

use std::time::Duration;

use quorate_wire::Header;
use quorate_wire::outbound::{HookDeclaration, Webhook};
use tokio::time::Instant;

use super::lifecycle::unreadable;
use super::{Services, blocking};
use crate::cluster::modules::shares::CommandSize;
use crate::receivers::Receiver;
use crate::session::{Consistency, IncomingWebhook, StatementContext, Undelivered};
use crate::state_machine::MachineView;
use crate::types::{Caller, HostCommand, ModuleDigest, OutboxCommand};

/// The time limit of a delivery. Most providers give up on an answer within this time.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(20);

/// Returns the hook of an active module for a receiver, with the version of that module.
pub fn find(
    view: &MachineView,
    module: &str,
    receiver: &str,
) -> Option<(ModuleDigest, HookDeclaration)> {
    let active = view.module(Some(module))?;
    Some((active.digest, active.module.api()?.hook(receiver)?.clone()))
}

impl Services {
    pub(super) async fn deliver_webhook(
        &self,
        incoming: IncomingWebhook,
    ) -> Result<u64, Undelivered> {
        // The warnings contain nothing of the request, so the log folds their repetitions.
        let receivers = &self.cluster.environment().receivers;
        let Ok(signer) = receivers.for_module(&incoming.receiver, &incoming.module) else {
            tracing::warn!(
                "refused a webhook: receivers_file lacks its receiver, or its module there"
            );
            return Err(Undelivered::Unverified);
        };
        let verified = signer.verify(&incoming.headers, &incoming.body, self.cluster.clock_us());
        let delivery = verified.map_err(|reason| {
            tracing::warn!("refused a webhook of [{}]: {reason}", signer.name);
            Undelivered::Unverified
        })?;

        // Another frontend may have acknowledged the activation, or this delivery.
        let deadline = Instant::now() + DELIVERY_TIMEOUT;
        let context = StatementContext {
            caller: Caller::HOST,
            module: Some(incoming.module.clone()),
            consistency: Consistency::Linearizable,
            ..StatementContext::without_session(deadline)
        };
        tokio::select! {
            biased;
            waited = self.barrier.wait(&context) => waited?,
            failure = self.cut_off() => return Err(failure.into()),
        }

        let view = self.cluster.machine().view();
        let lsn = view.lsn().0;
        let (digest, hook) =
            find(&view, &incoming.module, &incoming.receiver).ok_or(Undelivered::NoHook)?;
        let prepare = move || {
            // Whoever has captured a webhook must not fill the log with it.
            if view.has_delivery(&incoming.module, &hook.receiver, &delivery).map_err(unreadable)? {
                return Ok(None);
            }
            let webhook = for_log(&incoming, &hook, &signer);
            webhook.check_size()?;
            let size = CommandSize { bytes: webhook.body.len() as u64, calls: 1 };
            let IncomingWebhook { module, receiver, .. } = incoming;
            Ok(Some((OutboxCommand::Deliver { module, digest, receiver, delivery, webhook }, size)))
        };
        let Some((command, size)) = blocking(&self.cluster, prepare).await? else { return Ok(lsn) };

        let _admitted = self.admit(&context, size, 0).await?;
        Ok(self.cluster.run(&Caller::HOST, HostCommand::Outbox(command), deadline).await?.0)
    }
}

/// Returns the body and the chosen headers, without the secrets of the receiver.
fn for_log(incoming: &IncomingWebhook, hook: &HookDeclaration, signer: &Receiver) -> Webhook {
    let mut headers = Vec::new();
    for name in &hook.headers {
        for value in incoming.headers.get_all(name.as_str()) {
            let value =
                String::from_utf8_lossy(&signer.without_secrets(value.as_bytes())).into_owned();
            headers.push(Header { name: name.clone(), value });
        }
    }
    Webhook { headers, body: signer.without_secrets(&incoming.body) }
}
