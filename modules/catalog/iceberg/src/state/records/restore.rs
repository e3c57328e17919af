//! The rows and the command of a restore. The golden tests fix their bytes.
//!
//! A restore brings a catalog, database or table back to a *moment* (point in time). Its steps
//! write a new metadata file (*document*) for each changed table, and its last step applies them
//! all. `state/restore.rs` has the behaviour.
//!
//! The *levels* of a namespace are the names of its parents and its own. A *position* is the
//! *generation* (epoch) of the cluster and an LSN.

use quorate_guest::{Codec, DecodeError, Reader, Table, Writer, codec, versioned};

use super::command::Swap;
use crate::shared::keys::tag;
use crate::shared::model::Stamp;

/// The restores that take several steps, by number.
pub const RESTORES: Table<u64, Restore> = Table::new(tag::RESTORES);
/// The documents that they have written, by number and object id.
pub const DRAFTS: Table<(u64, u64), Stored> = Table::new(tag::RESTORE_DRAFTS);

/// The part of a catalog that is restored. Names are those of the moment or of the present.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reach {
    /// A table or view.
    Table {
        /// The levels of its namespace.
        levels: Vec<String>,
        /// Its name.
        name: String,
    },
    /// The namespace with these levels, and all that is in it. Without levels, the whole catalog.
    Below(Vec<String>),
}
codec!(enum Reach { 0 = Table { levels, name }, 1 = Below(levels) });

/// A restore that has begun.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Restore {
    /// The id of the warehouse.
    pub warehouse: u64,
    /// The part of it that is restored.
    pub reach: Reach,
    /// The moment.
    pub at: Stamp,
    /// The number of the user. Nobody else can resume the restore.
    pub user: u64,
    /// The number of steps that had to write an object's document again, because the earlier one
    /// was outdated. At a limit the restore fails, so that busy tables cannot keep it running for
    /// ever.
    pub repeats: u64,
    /// The LSN in `IF VERSION`. The restore fails if it would overwrite a later change.
    pub reviewed: Option<u64>,
}

// Layout 2 adds `reviewed`. A restore without a condition keeps the bytes of layout 1.
impl Codec for Restore {
    fn encode(&self, out: &mut Writer) {
        out.byte(if self.reviewed.is_some() { 2 } else { 1 });
        self.warehouse.encode(out);
        self.reach.encode(out);
        (self.at, self.user, self.repeats).encode(out);
        if let Some(reviewed) = self.reviewed {
            reviewed.encode(out);
        }
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let layout = input.byte()?;
        if !matches!(layout, 1 | 2) {
            return Err(DecodeError::Unknown(layout));
        }
        let (warehouse, reach) = <(u64, Reach)>::decode(input)?;
        let (at, user, repeats) = <(Stamp, u64, u64)>::decode(input)?;
        let reviewed = if layout == 2 { Some(u64::decode(input)?) } else { None };
        Ok(Self { warehouse, reach, at, user, repeats, reviewed })
    }
}

/// The document with which a table or view gets the content of the moment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rewound {
    /// The id of the object.
    pub id: u64,
    /// The version from which the document was made.
    pub version: u64,
    /// The exchange of the pointer, or `None` if that version already has the content of the
    /// moment.
    pub swap: Option<Swap>,
    /// The differences from the moment that remain.
    pub warnings: Vec<String>,
}
versioned!(struct Rewound { 1 = { id, version, swap, warnings } });

/// A document that waits for the last step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stored {
    /// The time of the step that has written it, in microseconds since 1970.
    pub time_us: u64,
    /// The document.
    pub rewound: Rewound,
}
versioned!(struct Stored { 1 = { time_us, rewound } });

/// One step of a restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    /// The number of the restore.
    pub number: u64,
    /// The restore, in its first step.
    pub first: Option<Restore>,
    /// The documents that this step has written.
    pub rewound: Vec<Rewound>,
    /// The end of the restore, in its last step.
    pub last: Option<End>,
}
versioned!(struct Step { 1 = { number, first, rewound, last } });

/// The facts that the last step has from its evaluation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct End {
    /// The digest of the plan. Any change in the restored part gives another one.
    pub plan: [u8; 16],
    /// The generation of the cluster, for the position in the answer.
    pub generation: u64,
    /// The LSN of the evaluation.
    pub lsn: u64,
}
codec!(struct End { plan, generation, lsn });
