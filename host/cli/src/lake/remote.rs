//! Gives the library `quorate_lake` a frontend's gRPC port.

use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use quorate::cluster::upgrade::catalog_too_old;
use quorate::proto::client::{self, Consistency, execute_response, value};
use quorate_lake::statements::{Reading, Statements, refusal};
use quorate_wire::contract::CATALOG_MODULE;
use quorate_wire::{Column, Failure, Rows, Value, errors};

use crate::client::{Client, execute_with};

/// A client, and the time limit for a statement. It always reads the latest state, so a frontend
/// that is cut off from its cluster answers with an error.
pub struct Remote(pub Client, pub Duration);

impl Statements for Remote {
    fn run<'a>(&'a self, sql: &'a str, _: Reading) -> BoxFuture<'a, anyhow::Result<Rows>> {
        let run = async move {
            let mut client = self.0.clone();
            let response =
                execute_with(&mut client, sql, Consistency::Linearizable, self.1).await?;
            Ok(match response.body {
                Some(execute_response::Body::Rows(found)) => rows(found),
                _ => Rows::default(),
            })
        };
        run.boxed()
    }
}

/// Returns the refusal of the active catalog, if that came with too old a release. Whoever may read
/// the tables of all warehouses may ask.
pub async fn catalog_refusal(cluster: &dyn Statements) -> anyhow::Result<Option<anyhow::Error>> {
    let query = format!(
        "SELECT ShippedWith FROM quorate.modules \
         WHERE Name = '{CATALOG_MODULE}' AND ActiveSinceLsn IS NOT NULL"
    );
    let found = cluster.run(&query, Reading::Latest).await?;

    // The release of an operator's own build is unknown. If such a catalog lacks a table that a
    // cleanup reads, the cleanup fails there.
    let Some(Value::Text(release)) = found.rows.iter().flatten().next() else { return Ok(None) };
    Ok(catalog_too_old(release).map(|reason| refusal(&Failure::of(errors::OTHER, reason))))
}

/// Returns the recovery that the answer to a subscription names.
pub fn recovery_us<T>(response: &tonic::Response<T>) -> Option<u64> {
    response.metadata().get(quorate::grpc::RECOVERY_HEADER)?.to_str().ok()?.parse().ok()
}

fn rows(found: client::Rows) -> Rows {
    let cell = |cell: client::Value| match cell.value {
        None => Value::Null,
        Some(value::Value::Int(number)) => Value::Int(number),
        Some(value::Value::Uint(number)) => Value::UInt(number),
        Some(value::Value::Double(number)) => Value::Double(number),
        Some(value::Value::Text(text)) => Value::Text(text),
        Some(value::Value::Bytes(bytes)) => Value::Bytes(Vec::from(&bytes[..])),
    };
    let row = |row: client::Row| row.values.into_iter().map(cell).collect();
    Rows {
        columns: found.columns.iter().map(|column| Column::text(column.name.as_str())).collect(),
        rows: found.rows.into_iter().map(row).collect(),
    }
}
