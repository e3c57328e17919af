//! Ends client connections of other frontends, for `KILL`.

use std::sync::Arc;
use std::time::Duration;

use quorate_sql::KillTarget;
use quorate_wire::{Failure, errors};
use tokio::time::{Instant, timeout_at};
use tonic::{Code, Status};

use crate::cluster::Cluster;
use crate::proto::cluster::KillRequest;
use crate::types::ConnectionId;

/// Time limit for the frontend that has the connection.
const KILL_TIMEOUT: Duration = Duration::from_secs(5);

/// Ends a client connection of this frontend, or only the statement that it runs. The last argument
/// is the number of the user to whom the connection must belong, if it matters. Returns false if
/// this frontend has no such connection.
pub type KillConnection = Arc<dyn Fn(ConnectionId, KillTarget, Option<u64>) -> bool + Send + Sync>;

impl Cluster {
    /// Ends a client connection of another frontend, or only the statement that it runs. The id
    /// tells which frontend has the connection. With `owner`, only connections of the user with
    /// this number are found.
    ///
    /// # Errors
    /// 1094 if no other frontend has such a connection, 1105 if its frontend cannot be reached.
    pub async fn kill(
        &self,
        id: u64,
        target: KillTarget,
        owner: Option<u64>,
        deadline: Instant,
    ) -> Result<(), Failure> {
        let unknown = || {
            let advice = match owner {
                Some(_) => "; to end connections of others, you need the privilege OPERATE",
                None => "",
            };
            let message = format!("Unknown thread id: {id}{advice}");
            Failure::of(errors::UNKNOWN_SESSION, message)
        };
        let connection = u32::try_from(id).map(ConnectionId).map_err(|_| unknown())?;
        let identity = self.identity();
        let mut frontends = self.machine().view().frontends().into_iter();
        let found = frontends.find(|(node, _)| connection.is_of(*node));
        let (node, frontend) =
            found.filter(|(node, _)| *node != identity.node).ok_or_else(unknown)?;
        let address = frontend.address();
        let request = KillRequest {
            cluster: identity.cluster.0,
            generation: identity.generation.0,
            target: node.0,
            connection: connection.0,
            only_statement: target == KillTarget::Query,
            owner,
        };
        let call = async {
            let mut client = self.client(node, &address).map_err(Status::unavailable)?;
            client.kill(request).await
        };
        let reason = match timeout_at(deadline.min(Instant::now() + KILL_TIMEOUT), call).await {
            Ok(Ok(_killed)) => return Ok(()),
            Ok(Err(status)) if status.code() == Code::NotFound => return Err(unknown()),
            Ok(Err(status)) => status.message().to_owned(),
            Err(_elapsed) => "it does not answer".to_owned(),
        };
        let message =
            format!("cannot reach frontend {address}, which has connection {id}: {reason}");
        Err(Failure::of(errors::OTHER, message))
    }
}
