//! Tests of queries whose rows go to the client in parts.

use std::time::Duration;

use quorate_sql::KillTarget;
use quorate_wire::{Rows, Value};
use tokio::sync::mpsc;
use tokio::time::sleep;

use super::session;
use crate::query::{Held, Memory, RowPart};

fn part() -> RowPart {
    let rows = Rows { columns: Vec::new(), rows: vec![vec![Value::Int(1)]] };
    RowPart { rows, held: Held::none(&Memory::of_frontend(0)) }
}

#[tokio::test(start_paused = true)]
async fn a_stream_outlasts_the_time_limit_and_its_end_cancels_the_query() {
    for (end, code) in
        [("no part", 3024), ("unread", 1161), ("gone", 1317), ("kill", 1317), ("stop", 1053)]
    {
        let (fake, sessions, mut session) = session();
        session.execute("SET query_timeout = 20").await.unwrap();
        let (id, (client, mut received)) = (session.id(), mpsc::channel(1));
        session.stream_rows_to(client);

        // This future acts for both the backend and the client.
        let others = async {
            sleep(Duration::from_secs(1)).await;
            let sink = fake.last().row_sink.unwrap();
            for _ in 0..5 {
                sleep(Duration::from_secs(15)).await;
                sink.send(part()).await.unwrap();
                assert_eq!(received.recv().await.unwrap().rows, part().rows);
            }
            match end {
                "unread" => {
                    sink.send(part()).await.unwrap();
                    sink.send(part()).await.unwrap();
                }
                "gone" => received.close(),
                "kill" => assert!(sessions.kill(None, id, KillTarget::Query)),
                "stop" => {
                    sessions.last_steps().cancel();
                    sink.send(part()).await.unwrap();
                }
                _ => {}
            }
        };
        let (ended, ()) = tokio::join!(session.execute("SELECT hang"), others);
        assert_eq!(ended.unwrap_err().code, code, "{end}");
        let context = fake.last();
        assert!(context.cancel.is_cancelled() && context.row_sink.unwrap().is_closed(), "{end}");
    }
}
