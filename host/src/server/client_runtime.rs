//! The threads on which the servers for clients run.
//!
//! Parsing the texts of clients and encoding their answers takes processor time. On the threads of
//! consensus it would delay heartbeats, and the leader would lose its leadership. So the servers
//! for clients have a tokio runtime of their own, and everything that their tasks start runs there
//! too.
//!
//! These threads also evaluate short statements in the module. One of them never does, so that a
//! read from a slow disk cannot stop all clients (`backend/evaluator.rs`). So there is one
//! thread more than there are processors.

use std::io;
use std::num::NonZero;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::backend::threads;
use crate::config::Limit;

/// Stack size of each thread in bytes. Modules also run on these threads.
const STACK_BYTES: usize = crate::wasm::READ_THREAD_STACK_BYTES;

/// The runtime of the servers for clients. Dropping it does not wait for their work.
pub struct ClientRuntime {
    /// `None` only while the value is dropped.
    runtime: Option<Runtime>,
    /// The servers that run statements.
    serving: TaskTracker,
}

impl ClientRuntime {
    /// Starts the runtime. Each session can have a thread for blocking work, so no statement waits
    /// for the thread of another one, unless `limit` is low. Threads are started when they are
    /// needed.
    ///
    /// # Errors
    /// If the system cannot create threads.
    pub fn start(limit: Option<Limit>) -> io::Result<Self> {
        let processors = std::thread::available_parallelism().map_or(1, NonZero::get);
        let runtime = Builder::new_multi_thread()
            .worker_threads(processors + 1)
            .enable_all()
            .thread_name("clients")
            .thread_stack_size(STACK_BYTES)
            .max_blocking_threads(threads::of_clients(limit))
            .build()?;
        Ok(Self { runtime: Some(runtime), serving: TaskTracker::new() })
    }

    /// Starts a server that runs statements.
    pub fn serve(&self, server: impl Future<Output = ()> + Send + 'static) {
        self.serving.spawn_on(server.boxed(), self.runtime().handle());
    }

    /// Waits until all servers have ended that [`serve`](Self::serve) started.
    pub async fn served(&self) {
        self.serving.close();
        self.serving.wait().await;
    }

    /// Turns a task into one that runs on this runtime.
    pub fn task<F: Future<Output = ()> + Send + 'static>(
        &self,
        run: impl FnOnce(CancellationToken) -> F,
    ) -> impl FnOnce(CancellationToken) -> BoxFuture<'static, ()> {
        let runtime = self.handle();
        move |stop| {
            let running = runtime.spawn(run(stop).boxed());
            async { running.await.expect("the task does not panic") }.boxed()
        }
    }

    /// Returns the handle with which other tasks start on this runtime.
    pub fn handle(&self) -> Handle {
        self.runtime().handle().clone()
    }

    fn runtime(&self) -> &Runtime {
        self.runtime.as_ref().expect("the runtime exists until this value is dropped")
    }
}

impl Drop for ClientRuntime {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[tokio::test]
    async fn servers_for_clients_run_on_threads_of_their_own() {
        let clients = ClientRuntime::start(None).unwrap();
        let (runs, on) = tokio::sync::oneshot::channel();
        clients.serve(async {
            let thread = std::thread::current().name().map(str::to_owned);
            runs.send(thread).unwrap();
        });
        assert_eq!(on.await.unwrap().as_deref(), Some("clients"));
        clients.served().await;
        let stop = CancellationToken::new();
        let running = clients.task(CancellationToken::cancelled_owned)(stop.clone());
        stop.cancel();
        running.await;
    }
}
