//! The table `quorate.outbox`: the requests that wait for receivers, without their contents.

use quorate_wire::{Column, ColumnType, Failure, Rows, Value};

use crate::backend::lifecycle::unreadable;
use crate::state_machine::{MachineView, ReceiverBacklog};
use crate::types::format_time;
use crate::wasm::WaitingRequest;

/// Maximum number of rows for each module and receiver, so that no receiver hides another.
const RECEIVER_ROWS_MAX: usize = 1000;

/// Returns the next requests of each module and receiver, the oldest of them first.
pub(super) fn rows(view: &MachineView) -> Result<Rows, Failure> {
    let columns = vec![
        Column::text("Id"),
        Column::text("Module"),
        Column::text("Outbox"),
        Column::text("Key"),
        Column::text("Receiver"),
        Column::new("Created", ColumnType::Timestamp),
        Column::new("Attempts", ColumnType::UInt),
        Column::text("State"),
        Column::new("Due", ColumnType::Timestamp),
        Column::text("Error"),
    ];

    let mut rows: Vec<Vec<Value>> = Vec::new();
    for ReceiverBacklog { module, receiver, .. } in view.receiver_backlogs().map_err(unreadable)? {
        let mut requests =
            view.next_requests(&module, &receiver, RECEIVER_ROWS_MAX).map_err(unreadable)?;
        requests.sort_by_key(|(request, _)| request.created.lsn);
        rows.extend(requests.into_iter().map(|(request, key)| {
            vec![
                format!("{module}:{}", hex::encode(request.id())).into(),
                module.as_str().into(),
                request.outbox.name.as_str().into(),
                key.into(),
                receiver.as_str().into(),
                format_time(request.created.time_us.cast_signed()).into(),
                request.attempts.into(),
                state(view, &module, &request).into(),
                format_time(request.due.time_us.cast_signed()).into(),
                request.error.into(),
            ]
        }));
    }
    Ok(Rows { columns, rows })
}

/// Returns the reason why a request waits. Scripts rely on these words.
fn state(view: &MachineView, module: &str, request: &WaitingRequest) -> &'static str {
    if view.are_outboxes_held() {
        "HELD"
    } else if view.module(Some(module)).is_none() {
        "MODULE_INACTIVE"
    } else if request.claim.is_some() {
        "SENDING"
    } else if request.attempts > 0 {
        "RETRYING"
    } else {
        "QUEUED"
    }
}
