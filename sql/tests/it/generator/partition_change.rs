//! Generates changes of several partitions.

use quorate_sql::{
    Comparison, Every, Filter, Literal, Operand, PartitionChange, PartitionChoice, PartitionTerm,
    RelativeTime, TimeUnit,
};

use super::Generator;

impl Generator {
    pub(super) fn partition_change(&mut self) -> PartitionChange {
        match self.below(7) {
            0 => PartitionChange::Replace {
                replaced: self.names(),
                temporary: self.names(),
                properties: self.properties(0),
            },
            1 => PartitionChange::Modify {
                names: self.many(0, Self::name),
                properties: self.properties(1),
            },
            2 => PartitionChange::Distribute {
                names: self.names(),
                distribution: self.distribution(),
            },
            3 => PartitionChange::DropTemporary,
            4 => PartitionChange::Merge {
                key: PartitionTerm::Call {
                    function: "date_trunc".to_owned(),
                    arguments: vec![
                        PartitionTerm::Literal(Literal::String(self.text())),
                        PartitionTerm::Column(self.name()),
                    ],
                },
                between: self.maybe(|g| (g.text(), g.text())),
            },
            _ => PartitionChange::Drop {
                temporary: self.flag(),
                if_exists: self.flag(),
                choice: self.partition_choice(),
                force: self.flag(),
            },
        }
    }

    fn partition_choice(&mut self) -> PartitionChoice {
        let interval =
            |g: &mut Self| Every { amount: g.below(100), unit: Some(g.pick(&TimeUnit::ALL)) };
        match self.below(4) {
            0 => PartitionChoice::Named(self.names()),
            1 => PartitionChoice::Batch {
                start: self.literal(),
                end: self.literal(),
                every: interval(self),
            },
            2 => PartitionChoice::Where(self.filter(2)),
            _ => PartitionChoice::Where(Filter::Compare {
                left: Operand::Column(self.name()),
                comparison: self.pick(&Comparison::ALL),
                right: Operand::Time(RelativeTime {
                    today: self.flag(),
                    shifts: self.many(0, |g| (g.flag(), interval(g))),
                }),
            }),
        }
    }
}
