//! Parses `ALTER TABLE`.

use crate::ast::{
    AlterAction, AlterTable, CatalogStatement, ColumnPosition, FieldPath, PartitionItem,
};
use crate::parser::{Parser, Result};
use crate::token::TokenKind;

impl Parser<'_> {
    /// Parses the rest of `ALTER TABLE`.
    pub(super) fn alter_table(&mut self) -> Result<CatalogStatement> {
        let name = self.defined_table()?;
        if self.accept("EXECUTE") {
            return self.execute(name);
        }
        if self.accept("UNSET") {
            return self.unset_properties(name).map(CatalogStatement::UnsetProperties);
        }
        if self.accept_words(&["DISABLE", "KEYS"]) || self.accept_words(&["ENABLE", "KEYS"]) {
            return Ok(CatalogStatement::AlterTable(AlterTable { name, actions: Vec::new() }));
        }
        // In `ADD ROLLUP a (..), b (..)` and `DROP ROLLUP a, b`, the keywords are written only
        // once.
        let mut last = None;
        let actions = self.list(|p| {
            let action = match last {
                Some("ADD") if p.is_name(0) && p.is_symbol(1, "(") => {
                    AlterAction::AddRollup(p.rollup()?)
                }
                Some("DROP") if p.is_name(0) && matches!(p.peek(1).text, "" | ";" | ",") => {
                    AlterAction::DropRollup(p.identifier("a rollup name")?)
                }
                _ => p.alter_action()?,
            };
            last = match action {
                AlterAction::AddRollup(_) => Some("ADD"),
                AlterAction::DropRollup(_) => Some("DROP"),
                _ => None,
            };
            Ok(action)
        })?;
        Ok(CatalogStatement::AlterTable(AlterTable { name, actions }))
    }

    /// Refuses the options of a column, or of a list of columns, that are not supported.
    fn no_column_options(&self) -> Result<()> {
        match self.peek(0).is_any(&["TO", "IN", "FROM", "PROPERTIES"]) {
            true => Err(self.unsupported("a column of one rollup only, or with PROPERTIES,")),
            false => Ok(()),
        }
    }

    fn alter_action(&mut self) -> Result<AlterAction> {
        if let Some(action) = self.spark_action()? {
            Ok(action)
        } else if let Some(change) = self.partition_change()? {
            Ok(AlterAction::Partitions(Box::new(change)))
        } else if self.accept("ADD") {
            self.alter_add()
        } else if self.accept("DROP") {
            self.alter_drop()
        } else if self.accept("MODIFY") {
            self.expect("COLUMN")?;
            self.alter_modify_column()
        } else if self.accept("RENAME") {
            self.alter_rename()
        } else if self.accept("SWAP") {
            self.expect("WITH")?;
            Ok(AlterAction::SwapWith(self.identifier("a table name")?))
        } else if self.accept("SET") {
            Ok(AlterAction::SetProperties(self.properties()?))
        } else if self.accept("ORDER") {
            self.expect("BY")?;
            let columns = self.identifiers("a column name")?;
            self.no_column_options()?;
            Ok(AlterAction::OrderBy(columns))
        } else if let Some(comment) = self.comment()? {
            Ok(AlterAction::SetComment(comment))
        } else if let Some(distribution) = self.distribution()? {
            Ok(AlterAction::SetDistribution(distribution))
        } else {
            let known = "ADD, DROP, MODIFY COLUMN, RENAME, SWAP WITH, SET, ORDER BY, COMMENT or \
                         DISTRIBUTED BY";
            Err(self.expected(known))
        }
    }

    fn alter_add(&mut self) -> Result<AlterAction> {
        let temporary = self.accept("TEMPORARY");
        if self.accept("PARTITION") {
            let partition = PartitionItem::One(self.partition()?);
            return self.alter_add_partition(temporary, partition);
        }
        if self.accept("PARTITIONS") {
            let partition = self.partition_batch()?;
            return self.alter_add_partition(temporary, partition);
        }
        if temporary {
            return Err(self.expected("PARTITION"));
        }
        match self.expect_any(&["COLUMN", "INDEX", "ROLLUP", "PARTITION"])? {
            "INDEX" => Ok(AlterAction::AddIndex(self.index_def()?)),
            "ROLLUP" => Ok(AlterAction::AddRollup(self.rollup()?)),
            _ if self.is_symbol(0, "(") => {
                let columns = self.parenthesised(Self::column_def)?;
                self.no_column_options()?;
                Ok(AlterAction::AddColumns(columns))
            }
            _ => {
                let column = Box::new(self.column_def()?);
                let position = self.column_position()?;
                self.no_column_options()?;
                Ok(AlterAction::AddColumn { column, position })
            }
        }
    }

    fn alter_add_partition(
        &mut self,
        temporary: bool,
        partition: PartitionItem,
    ) -> Result<AlterAction> {
        let (distribution, properties) = (self.distribution()?, self.bare_properties()?);
        Ok(AlterAction::AddPartition { temporary, partition, distribution, properties })
    }

    fn alter_drop(&mut self) -> Result<AlterAction> {
        let temporary = self.accept("TEMPORARY");
        if self.accept("PARTITION") {
            return Ok(AlterAction::DropPartition {
                temporary,
                if_exists: self.if_exists()?,
                name: self.identifier("a partition name")?,
                force: self.accept("FORCE"),
            });
        }
        if temporary {
            return Err(self.expected("PARTITION"));
        }
        match self.expect_any(&["COLUMN", "INDEX", "ROLLUP", "PARTITION"])? {
            "INDEX" => Ok(AlterAction::DropIndex(self.identifier("an index name")?)),
            "ROLLUP" => Ok(AlterAction::DropRollup(self.identifier("a rollup name")?)),
            _ => {
                let name = self.identifier("a column name")?;
                self.no_column_options()?;
                Ok(AlterAction::DropColumn(name))
            }
        }
    }

    fn alter_modify_column(&mut self) -> Result<AlterAction> {
        if self.peek(1).is_any(&["ADD", "DROP"]) {
            return self.alter_field();
        }
        if self.is_word(1, "COMMENT") && self.peek(2).kind == TokenKind::String {
            let name = self.identifier("a column name")?;
            self.expect("COMMENT")?;
            let comment = self.string("a comment")?;
            return Ok(AlterAction::ModifyColumnComment { name, comment });
        }
        let column = Box::new(self.column_def()?);
        let position = self.column_position()?;
        self.no_column_options()?;
        Ok(AlterAction::ModifyColumn { column, position })
    }

    /// Parses `column ADD FIELD ..` or `column DROP FIELD ..`.
    fn alter_field(&mut self) -> Result<AlterAction> {
        let column = self.identifier("a column name")?;
        let adds = self.expect_any(&["ADD", "DROP"])? == "ADD";
        self.expect("FIELD")?;
        let mut parents = Vec::new();
        // The number of tokens bounds this loop.
        let name = loop {
            if self.accept_symbol("[") {
                ["*", "]", "."].into_iter().try_for_each(|symbol| self.expect_symbol(symbol))?;
                parents.push(None);
                continue;
            }
            let name = match parents.is_empty() {
                true => self.identifier("a field name")?,
                false => self.identifier_after_dot("a field name")?,
            };
            if !self.accept_symbol(".") {
                break name;
            }
            parents.push(Some(name));
        };
        let field = FieldPath { column, parents, name };
        let action = match adds {
            true => {
                let data_type = self.data_type()?;
                AlterAction::AddField { field, data_type, position: self.column_position()? }
            }
            false => AlterAction::DropField(field),
        };
        self.no_column_options().map(|()| action)
    }

    fn alter_rename(&mut self) -> Result<AlterAction> {
        // Without a further name, `ROLLUP` is the new name of the table.
        if self.is_name(1) && self.accept("ROLLUP") {
            let from = self.identifier("a rollup name")?;
            self.accept("TO");
            return Ok(AlterAction::RenameRollup { from, to: self.identifier("a rollup name")? });
        }
        if self.accept("COLUMN") {
            let from = self.identifier("a column name")?;
            self.expect("TO")?;
            return Ok(AlterAction::RenameColumn { from, to: self.identifier("a column name")? });
        }
        if self.accept("PARTITION") {
            let from = self.identifier("a partition name")?;
            self.accept("TO");
            let to = self.identifier("a partition name")?;
            return Ok(AlterAction::RenamePartition { from, to });
        }
        self.accept("TO");
        Ok(AlterAction::Rename(self.identifier("a table name")?))
    }

    fn column_position(&mut self) -> Result<Option<ColumnPosition>> {
        if self.accept("FIRST") {
            return Ok(Some(ColumnPosition::First));
        }
        let after = self.optional("AFTER", |p| p.identifier("a column name"))?;
        Ok(after.map(ColumnPosition::After))
    }
}
