//! Draws the samples in SVG: a panel for each resource, with a line for each frontend.

use std::fmt::{self, Write};

use super::fleet::{FRONTENDS, OBSERVER, name};
use super::samples::{Resource, Sample};

const COLOURS: [&str; FRONTENDS] =
    ["#1f5fa8", "#7fb2e5", "#2e8b57", "#8e6bbf", "#7d7d7d", "#d98324"];
/// Sizes in pixels.
const WIDTH: usize = 900;
const LEFT: usize = 60;
const TOP: usize = 84;
const PANEL_STEP: usize = 200;
const PLOT_WIDTH: u64 = 800;
const PLOT_HEIGHT: u64 = 140;
/// The number of parts of an axis.
const STEPS: u64 = 4;
/// With more samples than this, a point of a line is the highest of several.
const POINTS_MAX: usize = 400;

/// Returns the picture. The title may contain no markup.
pub(super) fn svg(title: &str, samples: &[Sample]) -> Result<String, fmt::Error> {
    let mut out = String::new();
    let height = TOP + Resource::ALL.len() * PANEL_STEP - 24;
    write!(out, "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 {WIDTH} {height}' ")?;
    writeln!(out, "width='{WIDTH}' font-family='system-ui, sans-serif' font-size='13'>")?;
    writeln!(out, "<title>{title}</title><rect width='100%' height='100%' fill='#fff'/>")?;
    write!(out, "<text x='16' y='24' font-weight='600'>{title}</text><text y='46'>")?;
    for (at, colour) in COLOURS.iter().enumerate() {
        let role = if at == OBSERVER { ", the observer" } else { "" };
        write!(out, "<tspan dx='16' fill='{colour}'>● {}{role}</tspan>", name(at))?;
    }
    writeln!(out, "</text>")?;
    for (resource, top) in Resource::ALL.into_iter().zip((TOP..).step_by(PANEL_STEP)) {
        writeln!(out, "<g transform='translate({LEFT} {top})'>")?;
        panel(&mut out, resource, samples)?;
        writeln!(out, "</g>")?;
    }
    Ok(out + "</svg>\n")
}

fn panel(out: &mut String, resource: Resource, samples: &[Sample]) -> fmt::Result {
    let highest = resource.peak(samples).max(STEPS).next_power_of_two();
    let end = samples.last().map_or(0, |last| last.seconds).max(STEPS * 60);
    let x = |seconds: u64| PLOT_WIDTH * seconds / end;
    let y = |amount: u64| PLOT_HEIGHT - PLOT_HEIGHT * amount / highest;
    writeln!(out, "<text y='-10' font-weight='600'>{}</text>", resource.label())?;
    for step in 0..=STEPS {
        let amount = highest * step / STEPS;
        let minute = end / 60 * step / STEPS;
        write!(out, "<path d='M0 {}H{PLOT_WIDTH}' stroke='#ddd'/>", y(amount))?;
        write!(out, "<text x='-8' y='{}' text-anchor='end'>{amount}</text>", y(amount) + 4)?;
        write!(out, "<text x='{}' y='{}' ", x(minute * 60), PLOT_HEIGHT + 20)?;
        writeln!(out, "text-anchor='middle'>{minute} min</text>")?;
    }
    for (at, colour) in COLOURS.iter().enumerate() {
        write!(out, "<polyline fill='none' stroke='{colour}' points='")?;
        for near in samples.chunks(samples.len().div_ceil(POINTS_MAX).max(1)) {
            let amount = near.iter().map(|sample| resource.of(&sample.machines[at])).max();
            write!(out, "{},{} ", x(near[0].seconds), y(amount.unwrap_or(0)))?;
        }
        writeln!(out, "'/>")?;
    }
    Ok(())
}
