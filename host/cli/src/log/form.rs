//! Formats an event as text, or as a JSON object.

use std::fmt;
use std::time::SystemTime;

use quorate::config::secrets::Secrets;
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
            return Format::default().format_event(context, writer, event);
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
    let mut line = String::new();
    for letter in format!(r#"{{{head},"message":{message},"fields":{fields}}}"#).chars() {
        // JSON allows some characters that control a terminal, or that end a line for some readers.
        match letter.is_control() || matches!(letter, '\u{2028}'..='\u{202e}') {
            true => line += &format!("\\u{:04x}", u32::from(letter)),
            false => line.push(letter),
        }
    }
    line + "\n"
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
