//! Formats an event as text, or as a JSON object.
//!
//! Events contain texts of clients. Such a text must not look like another event, nor control a
//! terminal. So a line has no escape sequence at all, not even for colours.

use std::fmt;
use std::time::SystemTime;

use quorate::config::secrets::Secrets;
use quorate::types::escape_controls;
use serde_json::{Map, Value};
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::fmt::format::{Format, Writer};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

/// The form of the lines, and the secrets that they must not have.
#[derive(Clone, Default)]
pub struct Form {
    pub is_json: bool,
    pub secrets: Secrets,
}

impl<S, N> FormatEvent<S, N> for Form
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        if !self.is_json {
            let mut text = String::new();
            Format::default().format_event(context, Writer::new(&mut text), event)?;
            let text = escape_controls(text.strip_suffix('\n').unwrap_or(&text));
            return writeln!(writer, "{}", text.replace('\n', "\\n"));
        }
        let mut fields = Fields { values: Map::new(), secrets: &self.secrets };
        event.record(&mut fields);
        let about = event.metadata();
        writer.write_str(&line(*about.level(), about.target(), fields.values))
    }
}

/// Returns the line of an event that happens now. The time is its first member.
pub fn line(level: Level, target: &str, mut fields: Map<String, Value>) -> String {
    let time = humantime::format_rfc3339_micros(SystemTime::now());
    let target = Value::from(target);
    let message = fields.remove("message").unwrap_or_else(|| "".into());
    let fields = Value::Object(fields);
    let head = format!(r#""timestamp":"{time}","level":"{level}","target":{target}"#);
    let line = format!(r#"{{{head},"message":{message},"fields":{fields}}}"#);
    format!("{}\n", escape_controls(&line))
}

/// Collects the fields of an event. Hides secrets in each value, because doing that in the whole
/// line could remove a quote.
struct Fields<'a> {
    values: Map<String, Value>,
    secrets: &'a Secrets,
}

impl Fields<'_> {
    fn put(&mut self, field: &Field, value: impl Into<Value>) {
        self.values.insert(field.name().to_owned(), value.into());
    }
}

/// Removes the quotes and escapes that `?text` adds, unless it has an escape that JSON lacks.
fn unquoted(text: String) -> String {
    serde_json::from_str::<String>(&text).unwrap_or(text)
}

impl Visit for Fields<'_> {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.put(field, self.secrets.hide(value));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let text = format!("{value:?}");
        self.record_str(field, &if field.name() == "message" { text } else { unquoted(text) });
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.put(field, value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.put(field, value);
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.put(field, value);
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.put(field, value);
    }
}

#[cfg(test)]
mod tests {
    use super::unquoted;

    #[test]
    fn a_text_is_not_quoted_twice() {
        for text in ["b.s.big", "a \"name\"\n", ""] {
            assert_eq!(unquoted(format!("{text:?}")), text);
        }
        assert_eq!(unquoted("Some(1)".to_owned()), "Some(1)");
    }
}
