//! Judges the secret or the token with which a frontend asks to join, and makes such tokens.

use sha2::{Digest, Sha256};
use tonic::Status;

use crate::cluster::Cluster;
use crate::cluster::membership::peer_access::PeerCaller;
use crate::proto::cluster::JoinRequest;
use crate::security::{ClusterSecrets, JoinProof};
use crate::types::NodeId;

/// The result of checking a request to join, before the state decides.
pub(in crate::cluster) struct CheckedJoin {
    proof: Option<JoinProof>,
    /// The files that the frontend gets once it has joined.
    pub secrets: ClusterSecrets,
}

impl Cluster {
    /// Returns the secrets that a frontend gets when it joins. With `insecure` there are none,
    /// because the connection may lack TLS.
    async fn secrets(&self) -> Result<ClusterSecrets, String> {
        let settings = self.config().get().tls.clone();
        if settings.is_insecure {
            return Ok(ClusterSecrets::default());
        }
        let read = self.blocking(move || ClusterSecrets::read(&settings)).await;
        read.map_err(|error| error.to_string())?
    }

    /// Makes the token that `ALTER SYSTEM ADD` returns.
    ///
    /// # Errors
    /// If the join secret cannot be read.
    pub async fn new_join_token(&self) -> Result<String, String> {
        match self.secrets().await?.join_secret()? {
            Some(secret) => secret.new_token(),
            None => Ok(format!("{:032x}", rand::random::<u128>())),
        }
    }

    /// Checks that an anonymous caller has the join secret or one of its tokens. Without that it
    /// learns nothing, and causes no log entry.
    pub(in crate::cluster) async fn check_join(
        &self,
        request: &JoinRequest,
        caller: Option<&PeerCaller>,
    ) -> Result<CheckedJoin, Status> {
        let unusable = |reason: String| {
            crate::logging::warn!("no frontend can join here: {reason}");
            Status::unavailable("it cannot read the secrets of its cluster; see its log")
        };
        let secrets = self.secrets().await.map_err(unusable)?;
        let secret = secrets.join_secret().map_err(unusable)?;
        let proof = secret.and_then(|secret| secret.judge(&request.join_token));

        if proof.is_none() && caller.is_some_and(PeerCaller::is_anonymous) {
            return Err(Status::failed_precondition(
                "it may not join: its join token or join.secret is not of this cluster",
            ));
        }
        Ok(CheckedJoin { proof, secrets })
    }
}

impl CheckedJoin {
    /// Returns the hash of the token with which `node` joins, if the request has one. The secret
    /// stands for the token of `ALTER SYSTEM ADD`, so the state admits it as that token: once.
    pub fn token_hash(&self, cluster: &Cluster, node: NodeId, shown: &str) -> Option<[u8; 32]> {
        if self.proof == Some(JoinProof::Secret) {
            return Some(cluster.machine().view().join_token_hash(node).unwrap_or_default());
        }
        (!shown.is_empty()).then(|| Sha256::digest(shown).into())
    }
}
