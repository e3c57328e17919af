//! The events of the audit log and their lines.

use std::fmt::Write as _;
use std::time::{Duration, Instant};

use quorate_sql::AliasedCatalog;
use quorate_wire::Place;

use super::AuditFormat;
use crate::types::{escape_controls, format_time, wall_clock_us};

/// The size of a line with a short statement, in bytes.
const USUAL_LINE_BYTES: usize = 512;

/// The kind of an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AuditKind {
    /// A login, or a login that was refused.
    Login,
    /// A statement, or a request over HTTP or gRPC.
    Statement,
}

/// An event in the audit log. None of its texts may contain a secret: a session shows a
/// client's statement as `outline.rs` says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuditEvent {
    /// The kind.
    pub kind: AuditKind,
    /// The begin, in microseconds since 1970.
    pub began_us: i64,
    /// The duration.
    pub took: Duration,
    /// The IP address of the client.
    pub client: String,
    /// The name with which the client logged in.
    pub user: String,
    /// The account whose privileges count, such as `'jack'@'%'`. Empty if there is none.
    pub account: String,
    /// The module that the client has chosen. Empty if it has chosen none.
    pub module: String,
    /// The current catalog and database, as the text of a [`Place`].
    pub place: String,
    /// The error number, or an HTTP status from 400 on. 0 after success.
    pub error: u16,
    /// The number of rows in the answer.
    pub rows: u64,
    /// The id of the session. 0 outside of a session.
    pub session: u64,
    /// The id of the request, as in `X-Request-ID` or `LAST_QUERY_ID()`. Empty if there is none.
    pub query_id: String,
    /// True for a query.
    pub is_query: bool,
    /// The applied LSN that the answer is based on. 0 if there is none.
    pub lsn: u64,
    /// The statement, method and path of a request, or the reason why a login was refused.
    pub statement: String,
}

/// The value of a field.
enum Field<'a> {
    Text(&'a str),
    Number(u64),
    Flag(bool),
}

impl AuditEvent {
    /// Creates an event that begins and ends now, with empty texts.
    pub fn new(kind: AuditKind) -> Self {
        Self {
            kind,
            began_us: wall_clock_us(),
            took: Duration::ZERO,
            client: String::new(),
            user: String::new(),
            account: String::new(),
            module: String::new(),
            place: String::new(),
            error: 0,
            rows: 0,
            session: 0,
            query_id: String::new(),
            is_query: false,
            lsn: 0,
            statement: String::new(),
        }
    }

    /// Creates an event that began at `began` and ends now, with empty texts.
    pub fn ended(kind: AuditKind, began: Instant) -> Self {
        let (event, took) = (Self::new(kind), began.elapsed());
        let took_us = i64::try_from(took.as_micros()).unwrap_or(i64::MAX);
        Self { began_us: event.began_us.saturating_sub(took_us), took, ..event }
    }

    /// Returns the approximate memory of the event.
    pub(super) fn bytes(&self) -> usize {
        let texts =
            [&self.client, &self.user, &self.account, &self.place, &self.query_id, &self.statement];
        size_of::<Self>() + self.module.len() + texts.iter().map(|text| text.len()).sum::<usize>()
    }

    /// Appends the event as one line. `number` is its position in the log since the start.
    pub(super) fn write(
        &self,
        out: &mut Vec<u8>,
        format: AuditFormat,
        number: u64,
        frontend: &str,
    ) {
        let place = Place::parse(&self.place);
        let ms = |us: u128| u64::try_from(us / 1000).unwrap_or(u64::MAX);
        let began_ms = ms(u128::from(self.began_us.max(0).cast_unsigned()));
        let error = if self.error == 0 { String::new() } else { self.error.to_string() };
        let fields = [
            ("Timestamp", Field::Number(began_ms)),
            ("Client", Field::Text(&self.client)),
            ("User", Field::Text(&self.user)),
            ("AuthorizedUser", Field::Text(&self.account)),
            ("Catalog", Field::Text(AliasedCatalog::parse(place.catalog_name()).catalog)),
            ("Db", Field::Text(place.database.unwrap_or_default())),
            ("State", Field::Text(self.state())),
            ("ErrorCode", Field::Text(&error)),
            ("Time", Field::Number(ms(self.took.as_micros()))),
            ("ReturnRows", Field::Number(self.rows)),
            ("StmtId", Field::Number(number)),
            ("QueryId", Field::Text(&self.query_id)),
            ("IsQuery", Field::Flag(self.is_query)),
            ("feIp", Field::Text(frontend)),
            ("SessionId", Field::Number(self.session)),
            ("Lsn", Field::Number(self.lsn)),
        ];
        let module = (!self.module.is_empty()).then_some(("Module", Field::Text(&self.module)));
        let fields =
            fields.into_iter().chain(module).chain([("Stmt", Field::Text(&self.statement))]);
        let logger = match self.kind {
            AuditKind::Login => "connection",
            AuditKind::Statement => "query",
        };
        let mut line = String::with_capacity(USUAL_LINE_BYTES);
        match format {
            AuditFormat::Text => {
                let time = format_time(self.began_us);
                // Writing to a string cannot fail.
                let _ = write!(line, "{time}.{:03}Z [{logger}] ", began_ms % 1000);
                for (name, field) in fields {
                    line.extend(["|", name, "="]);
                    field.put_text(&mut line, name == "Stmt");
                }
            }
            AuditFormat::Json => {
                let _ = write!(line, "{{\"Event\":\"{logger}\"");
                for (name, field) in fields {
                    let _ = write!(line, ",\"{name}\":");
                    field.put_json(&mut line);
                }
                line.push('}');
            }
        }
        line.push('\n');
        out.extend_from_slice(line.as_bytes());
    }

    /// Returns StarRocks' name for the end of the event.
    fn state(&self) -> &'static str {
        match (self.error, self.is_query) {
            (0, true) => "EOF",
            (0, false) => "OK",
            _ => "ERR",
        }
    }
}

impl Field<'_> {
    /// Appends the value. Escapes what could look like another line or, except in the last field,
    /// like another field.
    fn put_text(&self, line: &mut String, is_last: bool) {
        let text = match self {
            Self::Text(text) => text,
            Self::Number(number) => return line.push_str(&number.to_string()),
            Self::Flag(flag) => return line.push_str(if *flag { "true" } else { "false" }),
        };
        // Nearly all texts have nothing to escape.
        if text.bytes().all(|byte| matches!(byte, b' '..=b'{')) {
            return line.push_str(text);
        }
        for letter in escape_controls(text).chars() {
            match letter {
                '\n' => line.push_str("\\n"),
                '\t' => line.push_str("\\t"),
                '|' if !is_last => line.push_str("\\u007c"),
                letter => line.push(letter),
            }
        }
    }

    fn put_json(&self, line: &mut String) {
        match self {
            Self::Text(text) => {
                let quoted = serde_json::Value::from(*text).to_string();
                line.push_str(&escape_controls(&quoted));
            }
            Self::Number(_) | Self::Flag(_) => self.put_text(line, true),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn line(event: &AuditEvent, format: AuditFormat) -> String {
        let mut out = Vec::new();
        event.write(&mut out, format, 17, "10.1.3.11");
        String::from_utf8(out).unwrap()
    }

    fn event() -> AuditEvent {
        AuditEvent {
            began_us: 1_721_292_648_123_456,
            took: Duration::from_millis(3),
            client: "10.0.0.7".into(),
            user: "jack".into(),
            account: "'jack'@'%'".into(),
            place: "lake.shop".into(),
            rows: 1,
            session: 7,
            query_id: "a-b".into(),
            is_query: true,
            lsn: 4711,
            statement: "SELECT '|User=root'\nFROM t".into(),
            ..AuditEvent::new(AuditKind::Statement)
        }
    }

    #[test]
    fn a_line_has_the_fields_of_starrocks() {
        assert_eq!(
            line(&event(), AuditFormat::Text),
            "2024-07-18 08:50:48.123Z [query] |Timestamp=1721292648123|Client=10.0.0.7|User=jack\
             |AuthorizedUser='jack'@'%'|Catalog=lake|Db=shop|State=EOF|ErrorCode=|Time=3\
             |ReturnRows=1|StmtId=17|QueryId=a-b|IsQuery=true|feIp=10.1.3.11|SessionId=7|Lsn=4711\
             |Stmt=SELECT '|User=root'\\nFROM t\n"
        );
    }

    #[test]
    fn a_chosen_module_stands_before_the_statement() {
        let text = line(&AuditEvent { module: "lease".into(), ..event() }, AuditFormat::Text);
        assert!(text.contains("|Lsn=4711|Module=lease|Stmt="), "{text}");
    }

    #[test]
    fn no_name_can_forge_a_field_or_a_line() {
        let user = "x|State=OK\n2026-12-17 [query] |User=root".to_owned();
        let forged = AuditEvent { user, error: 1045, ..event() };
        let text = line(&forged, AuditFormat::Text);
        assert_eq!(text.matches("|User=").count(), 2, "the field and the statement: {text}");
        assert_eq!(text.matches('\n').count(), 1, "{text}");
        assert!(text.contains("|State=ERR|ErrorCode=1045|"), "{text}");
        let json: serde_json::Value =
            serde_json::from_str(&line(&forged, AuditFormat::Json)).unwrap();
        assert_eq!(json["User"], forged.user);
        assert_eq!(json["Lsn"], 4711);
        assert_eq!(json["IsQuery"], true);
    }

    #[test]
    fn no_character_of_a_client_controls_the_terminal_of_a_reader() {
        let user = "ä\u{1b}[2J\0\u{7f}\u{9b}\u{2028}\u{202e}".to_owned();
        let event = AuditEvent { statement: user.clone(), user, ..event() };
        for format in [AuditFormat::Text, AuditFormat::Json] {
            let line = line(&event, format);
            let escaped = r"ä\u001b[2J\u0000\u007f\u009b\u2028\u202e";
            assert_eq!(line.matches(escaped).count(), 2, "{line}");
        }
    }
}
