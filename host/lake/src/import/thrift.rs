//! Calls in Thrift's binary protocol, on a plain socket without frames.
//!
//! Specification: `doc/specs/thrift-binary-protocol.md` of apache/thrift.

use std::io::{self, BufReader, ErrorKind, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, bail, ensure};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum memory of an answer in bytes.
const ANSWER_BYTES_MAX: usize = 256 << 20;
/// The memory of a value without its text, with room for a growing list.
const VALUE_BYTES: usize = 2 * size_of::<(i16, Value)>();
/// Maximum nesting of values.
const DEPTH_MAX: usize = 32;
/// The first bytes of a message: the version, and the kind.
const CALL: [u8; 4] = [0x80, 1, 0, 1];
pub const REPLY: [u8; 4] = [0x80, 1, 0, 2];
pub const EXCEPTION: [u8; 4] = [0x80, 1, 0, 3];
/// The advice for a server that does not understand a call.
const PLAIN_ONLY: &str = "Check the port. If the server needs Kerberos, SASL, TLS, HTTP or frames, \
                          list its tables in a file, and import that file";

/// The codes of types.
mod code {
    pub const STOP: u8 = 0;
    pub const BOOL: u8 = 2;
    pub const I8: u8 = 3;
    pub const DOUBLE: u8 = 4;
    pub const I16: u8 = 6;
    pub const I32: u8 = 8;
    pub const I64: u8 = 10;
    pub const TEXT: u8 = 11;
    pub const STRUCT: u8 = 12;
    pub const MAP: u8 = 13;
    pub const SET: u8 = 14;
    pub const LIST: u8 = 15;
    pub const UUID: u8 = 16;
}

#[derive(Debug)]
pub enum Value {
    Int(i32),
    Text(String),
    Struct(Vec<(i16, Value)>),
    List(Vec<Value>),
    Map(Vec<(Value, Value)>),
    /// A field that is missing, or whose type no caller needs.
    Absent,
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

impl Value {
    pub fn field(&self, id: i16) -> &Self {
        let Self::Struct(fields) = self else { return &Self::Absent };
        fields.iter().find(|field| field.0 == id).map_or(&Self::Absent, |field| &field.1)
    }

    pub fn text(&self) -> Option<&str> {
        if let Self::Text(text) = self { Some(text) } else { None }
    }

    pub fn items(&self) -> anyhow::Result<&[Self]> {
        let Self::List(items) = self else { bail!("its answer lacks a list. {PLAIN_ONLY}") };
        Ok(items)
    }

    fn code(&self) -> u8 {
        match self {
            Self::Int(_) => code::I32,
            Self::Text(_) => code::TEXT,
            Self::Struct(_) => code::STRUCT,
            Self::List(_) => code::LIST,
            Self::Map(_) => code::MAP,
            Self::Absent => code::STOP,
        }
    }

    fn write(&self, out: &mut Vec<u8>) {
        let size = |size: usize| i32::try_from(size).expect("calls are small").to_be_bytes();
        match self {
            Self::Int(number) => out.extend(number.to_be_bytes()),
            Self::Text(text) => out.extend(size(text.len()).into_iter().chain(text.bytes())),
            Self::Struct(fields) => {
                for (id, value) in fields.iter().filter(|field| field.1.code() != code::STOP) {
                    out.push(value.code());
                    out.extend(id.to_be_bytes());
                    value.write(out);
                }
                out.push(code::STOP);
            }
            Self::List(items) => {
                out.push(items.first().map_or(code::TEXT, Self::code));
                out.extend(size(items.len()));
                items.iter().for_each(|item| item.write(out));
            }
            Self::Map(pairs) => {
                out.extend(pairs.first().map_or([code::TEXT; 2], |it| [it.0.code(), it.1.code()]));
                out.extend(size(pairs.len()));
                pairs.iter().flat_map(|it| [&it.0, &it.1]).for_each(|part| part.write(out));
            }
            Self::Absent => {}
        }
    }
}

/// Encodes a message. Calls never overlap, so all have the sequence number 0.
pub fn encode(kind: [u8; 4], method: &str, fields: Vec<(i16, Value)>) -> Vec<u8> {
    let mut out = kind.to_vec();
    [method.into(), Value::Int(0), Value::Struct(fields)].iter().for_each(|it| it.write(&mut out));
    out
}

/// A connection to a server. Its calls block.
pub struct Connection {
    socket: BufReader<Timed>,
    timeout: Duration,
    /// The memory that the present answer may still take, in bytes.
    room: usize,
}

/// A socket whose reads end at a deadline, also if the server sends a byte now and then.
struct Timed {
    socket: TcpStream,
    deadline: Instant,
}

impl Read for Timed {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let left = self.deadline.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return Err(ErrorKind::TimedOut.into());
        }
        self.socket.set_read_timeout(Some(left))?;
        self.socket.read(buffer)
    }
}

impl Connection {
    /// Connects to `host:port`. `timeout` limits each call with its answer.
    pub fn open(address: &str, timeout: Duration) -> io::Result<Self> {
        let mut socket = Err(ErrorKind::AddrNotAvailable.into());
        for address in address.to_socket_addrs()? {
            socket = socket.or_else(|_| TcpStream::connect_timeout(&address, CONNECT_TIMEOUT));
        }
        let socket = socket?;
        socket.set_write_timeout(Some(timeout))?;
        let socket = BufReader::new(Timed { socket, deadline: Instant::now() });
        Ok(Self { socket, timeout, room: 0 })
    }

    /// Calls a method. The inner error is the text of an exception, which leaves the connection
    /// usable.
    pub fn call(
        &mut self,
        method: &str,
        arguments: Vec<(i16, Value)>,
    ) -> anyhow::Result<Result<Value, String>> {
        self.socket.get_mut().deadline = Instant::now() + self.timeout;
        self.room = ANSWER_BYTES_MAX;
        self.exchange(method, arguments).map_err(|error| {
            match error.downcast_ref::<io::Error>().map(io::Error::kind) {
                None => error,
                Some(ErrorKind::TimedOut | ErrorKind::WouldBlock) => {
                    anyhow!("it has not answered {method} within {:?}. {PLAIN_ONLY}", self.timeout)
                }
                Some(_) => anyhow!("it has closed the connection during {method}. {PLAIN_ONLY}"),
            }
        })
    }

    fn exchange(
        &mut self,
        method: &str,
        arguments: Vec<(i16, Value)>,
    ) -> anyhow::Result<Result<Value, String>> {
        self.socket.get_mut().socket.write_all(&encode(CALL, method, arguments))?;
        let kind = self.bytes()?;
        ensure!([REPLY, EXCEPTION].contains(&kind), "it speaks another protocol. {PLAIN_ONLY}");
        let (answered, _sequence) = (self.value(code::TEXT, 0)?, self.bytes::<4>()?);
        ensure!(answered.text() == Some(method), "it answers another call than {method}");
        let thrown = |text: &Value| Err(text.text().unwrap_or("no reason").to_owned());
        // A reply has one field: the result with the id 0, or an exception.
        Ok(match self.fields(0)?.into_iter().next().context("its answer is empty")? {
            (_, text) if kind == EXCEPTION => thrown(&text),
            (0, result) => Ok(result),
            (_, exception) => thrown(exception.field(1)),
        })
    }

    fn bytes<const N: usize>(&mut self) -> io::Result<[u8; N]> {
        let mut bytes = [0; N];
        self.socket.read_exact(&mut bytes).map(|()| bytes)
    }

    fn size(&mut self) -> anyhow::Result<usize> {
        usize::try_from(i32::from_be_bytes(self.bytes()?)).context("its answer has a negative size")
    }

    fn reserve(&mut self, bytes: usize) -> anyhow::Result<()> {
        ensure!(bytes <= self.room, "its answer needs more than {ANSWER_BYTES_MAX} bytes");
        self.room -= bytes;
        Ok(())
    }

    fn fields(&mut self, depth: usize) -> anyhow::Result<Vec<(i16, Value)>> {
        let mut fields = Vec::new();
        loop {
            let [code] = self.bytes()?;
            if code == code::STOP {
                return Ok(fields);
            }
            fields.push((i16::from_be_bytes(self.bytes()?), self.value(code, depth + 1)?));
        }
    }

    fn value(&mut self, code: u8, depth: usize) -> anyhow::Result<Value> {
        ensure!(depth <= DEPTH_MAX, "its answer has more than {DEPTH_MAX} levels");
        self.reserve(VALUE_BYTES)?;
        Ok(match code {
            code::BOOL | code::I8 => self.bytes::<1>().map(|_| Value::Absent)?,
            code::I16 => self.bytes::<2>().map(|_| Value::Absent)?,
            code::I64 | code::DOUBLE => self.bytes::<8>().map(|_| Value::Absent)?,
            code::UUID => self.bytes::<16>().map(|_| Value::Absent)?,
            code::I32 => Value::Int(i32::from_be_bytes(self.bytes()?)),
            code::TEXT => {
                let size = self.size()?;
                self.reserve(size)?;
                let mut bytes = vec![0; size];
                self.socket.read_exact(&mut bytes)?;
                // Binary values have the same code.
                String::from_utf8(bytes).map_or(Value::Absent, Value::Text)
            }
            code::STRUCT => Value::Struct(self.fields(depth)?),
            code::LIST | code::SET => {
                let ([item], size) = (self.bytes()?, self.size()?);
                let items = (0..size).map(|_| self.value(item, depth + 1));
                Value::List(items.collect::<anyhow::Result<_>>()?)
            }
            code::MAP => {
                let ([key, item], size) = (self.bytes()?, self.size()?);
                let pair = |_| Ok((self.value(key, depth + 1)?, self.value(item, depth + 1)?));
                Value::Map((0..size).map(pair).collect::<anyhow::Result<_>>()?)
            }
            _ => bail!("its answer has the unknown type {code}"),
        })
    }
}
