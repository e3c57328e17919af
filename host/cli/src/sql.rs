//! `quorate sql`: runs statements over gRPC, without a MySQL client.

use std::time::Duration;

use clap::Args;
use quorate::proto::client::execute_response::Body;

use super::client::{Endpoints, execute};
use super::{Exit, table};

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    endpoints: Endpoints,
    /// Time limit for each statement, in seconds
    #[arg(long, default_value_t = 300)]
    timeout: u32,
    /// SQL statements, one per argument
    #[arg(required = true)]
    statements: Vec<String>,
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let mut client = arguments.endpoints.connect().await?;
    let timeout = Duration::from_secs(arguments.timeout.into());
    for statement in &arguments.statements {
        let response = execute(&mut client, statement, timeout).await?;
        match response.body {
            Some(Body::Rows(rows)) => table::print_rows(&rows)?,
            Some(Body::Payload(payload)) => table::print(&String::from_utf8_lossy(&payload))?,
            Some(Body::Affected(_)) | None => {
                table::print(&format!("OK at LSN {}", response.lsn))?;
            }
        }
        for warning in response.warnings {
            table::print_error(&format!("warning {}: {}", warning.code, warning.message));
        }
    }
    Ok(())
}
