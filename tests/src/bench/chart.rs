//! Draws the rates of several systems as bars, in SVG.

use std::fmt::{self, Write};

/// The colours of the systems, in the order of the legend: two of ours, and two others.
const COLOURS: [&str; 4] = ["#1f5fa8", "#7fb2e5", "#d98324", "#7d7d7d"];
/// The number of panels in a row.
const COLUMNS: usize = 2;
/// Sizes in pixels.
const PANEL_WIDTH: usize = 450;
const PANEL_HEIGHT: usize = 220;
const LEGEND_HEIGHT: usize = 40;
const LEGEND_STEP: usize = 150;
const MARGIN: usize = 16;
const BAR_STEP: usize = 31;
const BAR_WIDTH: usize = 28;
const BAR_HEIGHT_MAX: f64 = 135.0;
const GROUP_STEP: usize = 142;
/// The distance of the foot of the bars from the top of their panel.
const BASE: usize = 180;

/// The bars for one kind of request. Each panel has a scale of its own, which begins at 0.
pub struct Panel {
    pub title: String,
    /// The label of each group, and the rates of the first systems of the legend.
    pub groups: Vec<(String, Vec<f64>)>,
}

/// Returns the picture. No text may contain markup. Each system needs one of the colours.
pub fn svg(title: &str, systems: &[&str], panels: &[Panel]) -> String {
    let mut out = String::new();
    draw(&mut out, title, systems, panels).expect("a string takes any text");
    out
}

fn draw(out: &mut String, title: &str, systems: &[&str], panels: &[Panel]) -> fmt::Result {
    let width = COLUMNS * PANEL_WIDTH;
    let height = LEGEND_HEIGHT + panels.len().div_ceil(COLUMNS) * PANEL_HEIGHT;
    write!(out, "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 {width} {height}' ")?;
    writeln!(out, "width='{width}' font-family='system-ui, sans-serif' font-size='13'>")?;
    writeln!(out, "<title>{title}</title><rect width='100%' height='100%' fill='#fff'/>")?;
    for (at, (name, colour)) in systems.iter().zip(COLOURS).enumerate() {
        let x = MARGIN + at * LEGEND_STEP;
        write!(out, "<rect x='{x}' y='14' width='14' height='14' fill='{colour}'/>")?;
        writeln!(out, "<text x='{}' y='26'>{name}</text>", x + 20)?;
    }
    for (at, panel) in panels.iter().enumerate() {
        let (x, y) = (at % COLUMNS * PANEL_WIDTH, at / COLUMNS * PANEL_HEIGHT);
        writeln!(out, "<g transform='translate({} {})'>", MARGIN + x, LEGEND_HEIGHT + y)?;
        panel.draw(out)?;
        writeln!(out, "</g>")?;
    }
    writeln!(out, "</svg>")
}

impl Panel {
    fn draw(&self, out: &mut String) -> fmt::Result {
        writeln!(out, "<text y='20' font-weight='600'>{}</text>", self.title)?;
        let rates = self.groups.iter().flat_map(|(_, rates)| rates);
        let highest = rates.copied().fold(1.0, f64::max);
        for (group, (label, rates)) in self.groups.iter().enumerate() {
            let left = group * GROUP_STEP;
            for (at, (rate, colour)) in rates.iter().zip(COLOURS).enumerate() {
                let (x, height) = (left + at * BAR_STEP, BAR_HEIGHT_MAX * rate / highest);
                let (middle, top) = (x + BAR_WIDTH / 2, BASE as f64 - height);
                write!(out, "<rect x='{x}' y='{top:.1}' width='{BAR_WIDTH}' ")?;
                write!(out, "height='{height:.1}' fill='{colour}'/>")?;
                write!(out, "<text x='{middle}' y='{:.1}' font-size='11' ", top - 4.0)?;
                writeln!(out, "text-anchor='middle'>{rate:.0}</text>")?;
            }
            let (middle, y) = (left + rates.len() * BAR_STEP / 2, BASE + 18);
            writeln!(out, "<text x='{middle}' y='{y}' text-anchor='middle'>{label}</text>")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bars_of_a_panel_are_in_proportion_to_their_rates() {
        let groups = vec![("few".to_owned(), vec![300.0, 0.0]), ("many".to_owned(), vec![900.0])];
        let picture = svg("", &["a", "b", "c", "d"], &[Panel { title: String::new(), groups }]);
        let (_, panel) = picture.split_once("<g ").expect("the picture has a panel");
        let heights = panel.split("height='").skip(1).filter_map(|rest| rest.split('\'').next());
        assert_eq!(Vec::from_iter(heights), ["45.0", "0.0", "135.0"]);
    }
}
