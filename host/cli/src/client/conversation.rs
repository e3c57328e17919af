//! Many requests at the same time on one stream, with the call `Converse`.

use quorate::proto::client::client_client::ClientClient;
use quorate::proto::client::converse_response::Result as Outcome;
use quorate::proto::client::{ConverseRequest, ConverseResponse, ExecuteRequest, ExecuteResponse};
use tonic::client::GrpcService;
use tonic::codegen::{Body, Bytes, StdError};
use tonic::{Code, Status};

use super::multiplexer::{self, Multiplexer, Numbered};

type Answer = Result<ExecuteResponse, Status>;

/// A stream of requests to one frontend. It ends when it is dropped.
pub struct Conversation {
    stream: Multiplexer<ConverseRequest, ExecuteResponse>,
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
        let (requests, queue) = multiplexer::queue::<ConverseRequest>();
        let answers = client.converse(queue).await?.into_inner();
        Ok(Self { stream: Multiplexer::new(requests, answers, unpack) })
    }

    /// Returns whether the stream has ended. Then all further requests fail.
    pub fn has_ended(&self) -> bool {
        self.stream.has_ended()
    }

    /// Executes a request. The requests of several callers run at the same time.
    ///
    /// # Errors
    /// The error with which the frontend answers, or the reason why the stream has ended. In the
    /// latter case the request may have been executed.
    pub async fn execute(&self, request: ExecuteRequest) -> Answer {
        self.stream.exchange(move |id| ConverseRequest { id, request: Some(request) }).await
    }
}

fn unpack(ConverseResponse { id, result }: ConverseResponse) -> Numbered<ExecuteResponse> {
    let answer = match result {
        Some(Outcome::Response(response)) => Ok(response),
        Some(Outcome::Error(error)) => {
            let code = i32::try_from(error.code).map_or(Code::Unknown, Code::from);
            Err(Status::new(code, error.message))
        }
        None => Err(Status::unknown("the answer has an unknown form")),
    };
    (id, answer)
}
