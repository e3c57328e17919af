//! The gRPC stream that the clients of one connection share.

use std::sync::Arc;

use tokio::sync::Mutex;
use tonic::Status;

pub struct SharedStream<S> {
    stream: Mutex<Option<Arc<S>>>,
    has_ended: fn(&S) -> bool,
}

impl<S> SharedStream<S> {
    pub fn new(has_ended: fn(&S) -> bool) -> Self {
        Self { stream: Mutex::default(), has_ended }
    }

    /// Returns the stream. Awaits `begin` for a new one if there is none or it has ended.
    pub async fn get(
        &self,
        begin: impl Future<Output = Result<S, Status>>,
    ) -> Result<Arc<S>, Status> {
        let mut shared = self.stream.lock().await;
        if let Some(stream) = shared.as_ref().filter(|stream| !(self.has_ended)(stream)) {
            return Ok(Arc::clone(stream));
        }
        Ok(Arc::clone(shared.insert(Arc::new(begin.await?))))
    }
}
