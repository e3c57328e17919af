//! An S3 server on loopback that answers calls in rounds, and so shows which come at the same time.

use std::collections::{BTreeMap, VecDeque};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};

/// Time after which a round ends although calls are missing. Only a test that fails waits so long.
const PATIENCE: Duration = Duration::from_secs(5);

#[derive(Default)]
pub struct Bucket {
    /// The contents by URL.
    pub files: Mutex<BTreeMap<String, Vec<u8>>>,
    /// The time that each read of an Avro file takes.
    pub avro_delay: Mutex<Duration>,
    rounds: Mutex<Rounds>,
    ended: Condvar,
}

#[derive(Default)]
struct Rounds {
    /// The numbers of calls in the next rounds. Any further call is a round of its own.
    sizes: VecDeque<usize>,
    waiting: Vec<String>,
    ended: Vec<String>,
}

impl Bucket {
    /// Returns a running server and its URL.
    pub fn start() -> (Arc<Self>, String) {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
        let url = format!("http://{}", listener.local_addr().expect("it is bound"));
        let bucket = Arc::<Self>::default();
        let served = Arc::clone(&bucket);
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let bucket = Arc::clone(&served);
                thread::spawn(move || bucket.serve(&stream));
            }
        });
        (bucket, url)
    }

    /// Asserts that `work` makes exactly these rounds of calls, such as `GET avro, PUT json`. No
    /// call is answered before its round is complete. Calls for markers do not count.
    #[track_caller]
    pub fn expect<T>(&self, rounds: &[&str], work: impl FnOnce() -> T) -> T {
        let sizes = rounds.iter().map(|round| round.split(", ").count()).collect();
        *self.rounds.lock() = Rounds { sizes, ..Rounds::default() };
        let result = work();
        assert_eq!(self.rounds.lock().ended, rounds);
        result
    }

    fn wait_for_round(&self, call: String) {
        let mut rounds = self.rounds.lock();
        rounds.waiting.push(call);
        let is_complete = rounds.sizes.front().is_none_or(|size| rounds.waiting.len() >= *size);
        if is_complete || self.ended.wait_for(&mut rounds, PATIENCE).timed_out() {
            let mut calls = std::mem::take(&mut rounds.waiting);
            calls.sort();
            rounds.ended.push(calls.join(", "));
            rounds.sizes.pop_front();
            self.ended.notify_all();
        }
    }

    fn serve(&self, mut stream: &TcpStream) -> Option<()> {
        let mut reader = BufReader::new(stream);
        let lines = reader.by_ref().lines().map_while(Result::ok);
        let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
        let length =
            head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        let mut body = vec![0; length.unwrap_or(0)];
        reader.read_exact(&mut body).ok()?;
        let mut words = head.first()?.split(' ');
        let (status, body) = self.answer(words.next()?, words.next()?, body);
        let head = format!(
            "HTTP/1.1 {status} Status\r\nconnection: close\r\netag: 1\r\ncontent-length: {}\r\n\
             last-modified: Thu, 01 Jan 2026 00:00:00 GMT\r\n\r\n",
            body.len()
        );
        stream.write_all(&[head.into_bytes(), body].concat()).ok()
    }

    fn answer(&self, method: &str, target: &str, body: Vec<u8>) -> (u16, Vec<u8>) {
        let url = format!("s3:/{target}");
        if !target.contains('?') && !target.contains(".quorate") {
            self.wait_for_round(format!("{method} {}", target.rsplit('.').next().unwrap_or("")));
        }
        if method == "GET" && target.rsplit('.').next() == Some("avro") {
            let delay = *self.avro_delay.lock();
            thread::sleep(delay);
        }
        let mut files = self.files.lock();
        match method {
            "GET" if target.contains('?') => (200, "<ListBucketResult></ListBucketResult>".into()),
            "GET" => files.get(&url).map_or((404, Vec::new()), |file| (200, file.clone())),
            "PUT" if files.contains_key(&url) => (412, Vec::new()),
            "PUT" => {
                files.insert(url, body);
                (200, Vec::new())
            }
            "DELETE" => {
                files.remove(&url);
                (204, Vec::new())
            }
            "POST" => {
                let body = String::from_utf8_lossy(&body);
                let key = body.split("<Key>").nth(1).and_then(|rest| rest.split('<').next());
                let key = key.expect("a deletion names a file");
                files.retain(|url, _| !url.ends_with(key));
                (
                    200,
                    format!("<DeleteResult><Deleted><Key>{key}</Key></Deleted></DeleteResult>")
                        .into(),
                )
            }
            _ => (501, Vec::new()),
        }
    }
}
