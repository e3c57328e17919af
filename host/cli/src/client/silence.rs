//! Notices a frontend that is frozen or cut off. Such a frontend closes no connection, and the
//! kernel of a frozen one even accepts new connections. So a command would wait without end.

use std::error::Error;
use std::iter::successors;
use std::time::Duration;

use anyhow::anyhow;
use tonic::Status;
use tonic::transport::{Channel, Endpoint};
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_client::HealthClient;

/// The time for a first answer, after which a command tries its next endpoint.
const FIRST_ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// While a call waits, the frontend gets a ping at this interval, and must reply within
/// [`PING_TIMEOUT`]. Frontends have the same patience with their clients.
const PING_INTERVAL: Duration = Duration::from_secs(10);
const PING_TIMEOUT: Duration = Duration::from_secs(20);

/// Returns whether the frontend fails to answer a health check in time. That check needs no login.
/// An error is an answer too, which the command's own call will get and explain.
pub(super) async fn is_silent(channel: &Channel) -> bool {
    let mut health = HealthClient::new(channel.clone());
    let answer = health.check(HealthCheckRequest::default());
    tokio::time::timeout(FIRST_ANSWER_TIMEOUT, answer).await.is_err()
}

/// Lets calls fail once the frontend has stopped replying to pings. A slow call goes on.
pub(super) fn with_pings(endpoint: Endpoint) -> Endpoint {
    endpoint.http2_keep_alive_interval(PING_INTERVAL).keep_alive_timeout(PING_TIMEOUT)
}

/// Returns the error for a call that has ended because a ping got no reply.
pub(super) fn error_of(status: &Status) -> Option<anyhow::Error> {
    let mut causes = successors(status.source(), |&cause| cause.source());
    if !causes.any(|cause| cause.downcast_ref().is_some_and(hyper::Error::is_timeout)) {
        return None;
    }
    Some(anyhow!(
        "the frontend has not answered for {} seconds, so it is frozen or cut off; the request may \
         have been executed. Check that at another frontend, with --endpoints",
        PING_TIMEOUT.as_secs()
    ))
}
