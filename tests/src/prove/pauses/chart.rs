//! Draws the pauses of both systems as dots on a logarithmic scale, in SVG.

use std::fmt::{self, Write};
use std::time::Duration;

use super::Row;

const OURS: &str = "#1f5fa8";
const THEIRS: &str = "#d98324";
/// Sizes in pixels.
const WIDTH: usize = 900;
const TOP: usize = 74;
const ROW_HEIGHT: usize = 24;
/// The place of 10 ms, and the distance to ten times as much.
const LEFT: f64 = 440.0;
const DECADE: f64 = 140.0;

fn x(pause: Duration) -> f64 {
    (LEFT + DECADE * (pause.as_secs_f64() * 100.0).max(1.0).log10()).round()
}

pub(super) fn svg(rows: &[Row]) -> Result<String, fmt::Error> {
    let mut out = String::new();
    let height = TOP + rows.len() * ROW_HEIGHT;
    let title = "The longest pause of writes";
    write!(out, "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 {WIDTH} {height}' ")?;
    writeln!(out, "width='{WIDTH}' font-family='system-ui, sans-serif' font-size='13'>")?;
    writeln!(out, "<title>{title}</title><rect width='100%' height='100%' fill='#fff'/>")?;
    writeln!(out, "<text x='16' y='24' font-weight='600'>{title}</text>")?;
    write!(out, "<text x='{LEFT}' y='24'><tspan fill='{OURS}'>● Quorate</tspan>")?;
    writeln!(out, "<tspan dx='24' fill='{THEIRS}'>○ etcd</tspan></text>")?;
    for tick in [10, 100, 1000, 10_000].map(Duration::from_millis) {
        write!(out, "<path d='M{} 58V{}' stroke='#ddd'/>", x(tick), height - 10)?;
        writeln!(out, "<text x='{}' y='52' text-anchor='middle'>{tick:?}</text>", x(tick))?;
    }
    for (row, y) in rows.iter().zip((TOP..).step_by(ROW_HEIGHT)) {
        write!(out, "<text x='16' y='{}'>{}</text>", y + 4, row.name.replace('`', ""))?;
        let [ours, theirs] = [row.ours, row.theirs].map(|it| it.map(|outcome| x(outcome.pause)));
        if let Some(theirs) = theirs {
            write!(out, "<path d='M{} {y}H{theirs}' stroke='#999'/>", ours.unwrap_or(theirs))?;
            write!(out, "<circle cx='{theirs}' cy='{y}' r='6' fill='#fff' ")?;
            write!(out, "stroke='{THEIRS}' stroke-width='2'/>")?;
        }
        if let Some(ours) = ours {
            writeln!(out, "<circle cx='{ours}' cy='{y}' r='5' fill='{OURS}'/>")?;
        }
    }
    Ok(out + "</svg>\n")
}
