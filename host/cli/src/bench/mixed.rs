//! SQL statements and requests of Iceberg clients in turn.

use super::Workload;
use super::ddl::{Ddl, DdlClient};
use super::lake::{Lake, LakeClient};
use crate::Exit;
use crate::load::Client;

pub struct Mixed<'a> {
    pub ddl: Ddl<'a>,
    pub lake: Lake<'a>,
}

pub struct MixedClient {
    ddl: DdlClient,
    lake: LakeClient,
}

impl Workload for Mixed<'_> {
    type Client = MixedClient;

    async fn prepare(&mut self, count: usize) -> Result<Vec<MixedClient>, Exit> {
        let (ddl, lake) = (self.ddl.prepare(count).await?, self.lake.prepare(count).await?);
        Ok(ddl.into_iter().zip(lake).map(|(ddl, lake)| MixedClient { ddl, lake }).collect())
    }

    async fn remove(&self) -> anyhow::Result<()> {
        let (ddl, lake) = (self.ddl.remove().await, self.lake.remove().await);
        ddl.and(lake)
    }
}

impl Client for MixedClient {
    async fn request(&mut self, n: u64) -> anyhow::Result<()> {
        match n.is_multiple_of(2) {
            true => self.ddl.request(n).await,
            false => self.lake.request(n).await,
        }
    }
}
