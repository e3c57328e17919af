//! Encoding of result sets, in text or binary form.

use mysql_common::constants::CapabilityFlags;
use mysql_common::io::BufMutExt;
use mysql_common::packets::NullBitmap;
use mysql_common::value::ServerSide;
use quorate_wire::{Column, Rows, Value};

use crate::mysql::channel::{Broken, Channel};
use crate::mysql::column::{put_binary, put_definition, put_text, settle};
use crate::mysql::reply::Tail;

/// The encoding of rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Encoding {
    /// Text, for COM_QUERY.
    Text,
    /// Binary, for COM_STMT_EXECUTE.
    Binary,
}

/// Writes a complete result set. Sends the output buffer whenever it is full.
pub(super) async fn put_rows(
    channel: &mut Channel,
    mut rows: Rows,
    encoding: Encoding,
    tail: &Tail,
) -> Result<(), Broken> {
    for (index, column) in rows.columns.iter_mut().enumerate() {
        column.column_type = settle(column.column_type, index, &rows.rows);
    }
    channel.put(|out| out.put_lenenc_int(rows.columns.len() as u64));
    put_columns(channel, &rows.columns, tail).await?;
    for row in &rows.rows {
        channel.put(|out| match encoding {
            Encoding::Text => row.iter().for_each(|value| put_text(out, value)),
            Encoding::Binary => put_binary_row(out, &rows.columns, row),
        });
        channel.flush_if_full().await?;
    }
    channel.put(|out| tail.end(out));
    Ok(())
}

/// Writes the names and types of the result columns, or of the parameters of a prepared statement.
pub(super) async fn put_columns(
    channel: &mut Channel,
    columns: &[Column],
    tail: &Tail,
) -> Result<(), Broken> {
    for column in columns {
        channel.put(|out| put_definition(out, column));
        channel.flush_if_full().await?;
    }
    if !tail.capabilities.contains(CapabilityFlags::CLIENT_DEPRECATE_EOF) {
        channel.put(|out| tail.eof(out));
    }
    Ok(())
}

fn put_binary_row(out: &mut Vec<u8>, columns: &[Column], row: &[Value]) {
    let mut nulls = NullBitmap::<ServerSide>::new(columns.len());
    for (index, value) in row.iter().enumerate().take(columns.len()) {
        nulls.set(index, *value == Value::Null);
    }
    out.push(0);
    out.extend_from_slice(nulls.as_ref());
    for (column, value) in columns.iter().zip(row) {
        if *value != Value::Null {
            put_binary(out, column.column_type, value);
        }
    }
}
