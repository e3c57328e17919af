//! Many requests at the same time on one stream, with the call `Converse`.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use quorate::proto::client::client_client::ClientClient;
use quorate::proto::client::converse_response::Result as Outcome;
use quorate::proto::client::{ConverseRequest, ConverseResponse, ExecuteRequest, ExecuteResponse};
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::task::AbortOnDropHandle;
use tonic::client::GrpcService;
use tonic::codegen::{Body, Bytes, StdError};
use tonic::{Code, Status, Streaming};

/// Maximum number of requests that wait until the connection accepts them. Further ones wait in
/// [`Conversation::execute`].
const QUEUE_MAX: usize = 64;

type Answer = Result<ExecuteResponse, Status>;

/// A stream of requests to one frontend. It ends when it is dropped.
pub struct Conversation {
    requests: mpsc::Sender<ConverseRequest>,
    open: Arc<Mutex<Open>>,
    _reader: AbortOnDropHandle<()>,
}

/// The requests without an answer.
#[derive(Default)]
struct Open {
    last_id: u64,
    waiting: BTreeMap<u64, oneshot::Sender<Answer>>,
    /// The reason why the stream has ended.
    end: Option<Status>,
}

impl Conversation {
    /// Begins a stream. Must be called within a tokio runtime.
    ///
    /// # Errors
    /// If the frontend does not answer or refuses the login.
    pub async fn begin<T>(client: &mut ClientClient<T>) -> Result<Self, Status>
    where
        T: GrpcService<tonic::body::Body>,
        T::Error: Into<StdError>,
        T::ResponseBody: Body<Data = Bytes> + Send + 'static,
        <T::ResponseBody as Body>::Error: Into<StdError> + Send,
    {
        let (requests, queue) = mpsc::channel(QUEUE_MAX);
        let answers = client.converse(ReceiverStream::new(queue)).await?.into_inner();
        let open = Arc::new(Mutex::new(Open::default()));
        let reader = AbortOnDropHandle::new(tokio::spawn(read(answers, Arc::clone(&open))));
        Ok(Self { requests, open, _reader: reader })
    }

    /// Returns whether the stream has ended. Then all further requests fail.
    pub fn has_ended(&self) -> bool {
        self.open.lock().end.is_some()
    }

    /// Executes a request. The requests of several callers run at the same time.
    ///
    /// # Errors
    /// The error with which the frontend answers, or the reason why the stream has ended. In the
    /// latter case the request may have been executed.
    pub async fn execute(&self, request: ExecuteRequest) -> Answer {
        let (waiting, answer) = oneshot::channel();
        let id = self.open.lock().add(waiting)?;
        // This fails if the stream has ended. Then the reader answers.
        let _ = self.requests.send(ConverseRequest { id, request: Some(request) }).await;
        answer.await.unwrap_or_else(|_| {
            let end = self.open.lock().end.clone();
            Err(end.unwrap_or_else(|| Status::unknown("the stream has ended")))
        })
    }
}

impl Open {
    /// Adds a request and returns its number.
    fn add(&mut self, waiting: oneshot::Sender<Answer>) -> Result<u64, Status> {
        if let Some(end) = &self.end {
            return Err(end.clone());
        }
        self.last_id += 1;
        self.waiting.insert(self.last_id, waiting);
        Ok(self.last_id)
    }
}

/// Passes on the answers until the stream ends.
async fn read(mut answers: Streaming<ConverseResponse>, open: Arc<Mutex<Open>>) {
    let end = loop {
        let ConverseResponse { id, result } = match answers.message().await {
            Ok(Some(answer)) => answer,
            Ok(None) => break Status::unknown("the frontend has ended the stream"),
            Err(status) => break status,
        };
        let answer = match result {
            Some(Outcome::Response(response)) => Ok(response),
            Some(Outcome::Error(error)) => {
                let code = i32::try_from(error.code).map_or(Code::Unknown, Code::from);
                Err(Status::new(code, error.message))
            }
            None => Err(Status::unknown("the answer has an unknown form")),
        };
        let waiting = open.lock().waiting.remove(&id);
        if let Some(waiting) = waiting {
            // Fails if the caller no longer waits.
            let _ = waiting.send(answer);
        }
    };
    let mut open = open.lock();
    open.end = Some(end);
    open.waiting.clear();
}
