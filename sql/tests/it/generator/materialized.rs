//! Generates statements about materialized views.

use quorate_sql::{
    CatalogStatement, CreateView, Distribution, DistributionMethod, Every, MaterializedAction,
    MaterializedLayout, MaterializedStatement, PartitionTerm, Refresh, Show, Tail, TimeUnit,
};

use super::Generator;

impl Generator {
    pub(super) fn materialized_statement(&mut self) -> CatalogStatement {
        let name = self.object();
        CatalogStatement::Materialized(Box::new(match self.below(6) {
            0 => MaterializedStatement::ShowCreate(name),
            1 => MaterializedStatement::Drop { name, if_exists: self.flag() },
            2 => MaterializedStatement::Alter { name, action: self.materialized_action() },
            3 => {
                let database = self.maybe(Self::database);
                let show = Show::Materialized { database, tail: Tail::default() };
                return CatalogStatement::Show(show);
            }
            _ => {
                let view = CreateView {
                    name,
                    or_replace: false,
                    if_not_exists: self.flag(),
                    columns: self.view_columns(),
                    comment: self.maybe(Self::text),
                    query: self.query(),
                };
                let layout = MaterializedLayout {
                    indexes: Vec::new(),
                    partition: self.many(0, |g| PartitionTerm::Column(g.name())),
                    distribution: self.maybe(|g| Distribution {
                        method: DistributionMethod::Hash(g.names()),
                        buckets: g.maybe(|_| 3),
                    }),
                    order_by: self.many(0, Self::name),
                    refresh: self.maybe(Self::refresh),
                    properties: self.properties(0),
                };
                MaterializedStatement::Create { view, layout: Box::new(layout) }
            }
        }))
    }

    fn materialized_action(&mut self) -> MaterializedAction {
        match self.below(5) {
            0 => MaterializedAction::Rename(self.name()),
            1 => MaterializedAction::SwapWith(self.name()),
            2 => MaterializedAction::SetActive(self.flag()),
            3 => MaterializedAction::SetRefresh(self.refresh()),
            _ => MaterializedAction::SetProperties(self.properties(1)),
        }
    }

    fn refresh(&mut self) -> Refresh {
        let every = self.maybe(|g| Every { amount: 2, unit: Some(g.pick(&TimeUnit::ALL)) });
        Refresh {
            deferred: self.flag(),
            automatic: every.is_some() || self.flag(),
            start: self.maybe(Self::text).filter(|_| every.is_some()),
            every,
        }
    }
}
