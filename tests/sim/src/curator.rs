//! The curator: an operator who creates and drops tags, restores and erases tables, and reads
//! moments. He takes tags and positions from the model, so all of them are in the log.

use std::ops::RangeInclusive;
use std::time::Duration;

use quorate::wasm::Request;
use tokio::time::sleep;

use super::engines::snapshots;
use super::maintenance::JUMP_MS_MAX;
use super::writer::Writer;

/// Pause between two actions, in milliseconds.
const THINK_MS: RangeInclusive<u64> = 10..=300;
/// Number of the last changes among which a moment is chosen. Some have left the retention.
const CHANGES: usize = 16;
/// Number of tags from which the curator drops some and creates none. Restores add tags, too.
const TAGS_MAX: usize = 3;

/// A moment as clients name it.
pub(super) struct Moment {
    pub lsn: u64,
    pub tag: Option<String>,
}

impl Moment {
    fn text(&self) -> String {
        self.tag.clone().unwrap_or_else(|| format!("1:{}", self.lsn))
    }
}

impl Writer {
    /// Acts as the curator until `stop` is set.
    pub(super) async fn run_curator(self) {
        let dice = &self.context.dice;
        while !self.is_stopped() {
            sleep(Duration::from_millis(dice.within(&THINK_MS))).await;
            let (name, tags) = (self.any_name(), self.tags());
            let changes = self.oracle.lock().model.tables.last_changes(CHANGES);
            if changes.is_empty() {
                continue;
            }
            let position = Moment { lsn: *dice.pick(&changes), tag: None };
            let tag = (!tags.is_empty()).then(|| dice.pick(&tags));
            let moment = tag.filter(|_| dice.chance(500_000)).unwrap_or(&position);
            let (text, new) = (moment.text(), format!("g{}", self.context.moment()));
            let (statement, event) = match (dice.below(24), tag) {
                (0..=3 | 8..=9, Some(tag)) if tags.len() >= TAGS_MAX => {
                    (format!("DROP TAG {} ON CATALOG lake", tag.text()), "moments: tags dropped")
                }
                (0..=1, _) => {
                    (format!("CREATE TAG {new} ON CATALOG lake"), "moments: tags created")
                }
                (2..=3, _) => {
                    let statement = format!("CREATE TAG {new} ON CATALOG lake AS OF '{text}'");
                    (statement, "moments: tags created for the past")
                }
                (4..=5, _) => {
                    let statement = format!("RESTORE TABLE lake.shop.{name} TO '{text}'");
                    (statement, "moments: tables restored")
                }
                (6, _) => {
                    let target = dice.pick(&["DATABASE lake.shop", "CATALOG lake"]);
                    (format!("RESTORE {target} TO '{text}'"), "moments: all tables restored")
                }
                (7, _) => {
                    (format!("ERASE TABLE lake.shop.{name} FROM HISTORY"), "moments: tables erased")
                }
                _ => {
                    self.read_moment(moment, &name).await;
                    continue;
                }
            };
            if self.execute(&statement).await {
                self.context.count(event);
            }
        }
    }

    /// Returns the moments of all tags.
    pub(super) fn tags(&self) -> Vec<Moment> {
        let tags = self.oracle.lock().model.tables.moments.tags.clone();
        tags.into_iter().map(|(tag, lsn)| Moment { lsn, tag: Some(tag) }).collect()
    }

    /// Runs a statement once on the latest state, and returns whether it was acknowledged.
    pub(super) async fn execute(&self, statement: &str) -> bool {
        let Some(result) = self.ask(Request::Text(statement.to_owned()), true).await else {
            return false;
        };
        match &result {
            Ok(_) => self.context.say(statement),
            Err(failure) => self.context.say(&format!("{statement}: {failure}")),
        }
        result.is_ok()
    }

    /// Loads a table of a moment, and checks the answer. Returns false if none came.
    pub(super) async fn read_moment(&self, moment: &Moment, name: &str) -> bool {
        let head = || self.oracle.lock().model.tables.at(moment.lsn).get(name).copied().cloned();
        let (wanted, began_ms) = (head(), self.context.now_ms());
        let path = format!("/v1/lake@{}/namespaces/shop/tables/{name}", moment.text());
        let Some((status @ ..500, answer)) = self.send("GET", &path, None, "").await else {
            return false;
        };
        let (event, is_right) = match (status, answer["error"]["type"].as_str()) {
            (200, _) => {
                let metadata = &answer["metadata"];
                let uuid = metadata["table-uuid"].as_str().unwrap_or_default().to_owned();
                let current = metadata["current-snapshot-id"].as_i64().filter(|id| *id >= 0);
                let is_whole = current.is_none_or(|id| snapshots(&answer).contains(&id));
                let event = match moment.tag {
                    Some(_) => "moments: tables read at a tag",
                    None => "moments: tables read at a position",
                };
                (event, is_whole && wanted == Some((uuid, current)))
            }
            (404, Some("NoSuchWarehouseException")) => {
                ("moments: not kept any more", !self.is_kept(moment))
            }
            // A frontend that was paused may look for a metadata file that has become garbage.
            (404, Some("NotFoundException")) if self.is_overdue(began_ms) => return false,
            // The table may have been erased meanwhile.
            (404, _) => ("moments: tables that did not exist", head().is_none()),
            _ => ("moments: other answers", false),
        };
        self.context.count(event);
        if !is_right {
            self.context.violate(format!(
                "GET {path}, sent at {began_ms} ms, was answered with {status} {answer}; at LSN {}, \
                 UUID and snapshot of that table were {wanted:?}",
                moment.lsn
            ));
        }
        true
    }

    /// Returns whether a moment must still be readable on every frontend.
    fn is_kept(&self, moment: &Moment) -> bool {
        let oracle = self.oracle.lock();
        let tables = &oracle.model.tables;
        match &moment.tag {
            Some(tag) => tables.moments.tags.contains_key(tag),
            None => tables.is_retained(moment.lsn, self.context.wall_ms() + JUMP_MS_MAX),
        }
    }
}
