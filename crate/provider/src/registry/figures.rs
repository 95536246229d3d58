//! The figures of each stream for the metrics. A closed stream of a data folder has those of its note.

use std::collections::BTreeMap;

use anyhow::Result;
use remuda_broker::exchange::Usage;
use remuda_broker::groups::Depth;
use remuda_wire::chain::DeliveryClass;
use remuda_wire::Bytes32;
use serde::{Deserialize, Serialize};

use super::{Entry, Registry, Report, Serving};

/// What a stream has done since the process started, or in a cluster since it was opened.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct Totals {
    /// Requests that succeeded.
    pub requests: u64,
    /// The appends among them.
    pub appends: u64,
    /// Durable commits.
    pub commits: u64,
    /// Commits that the storage refused.
    pub failed_commits: u64,
    /// Refused requests and sessions, by the name of their code.
    pub refusals: BTreeMap<String, u64>,
}

impl Totals {
    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// A consumer group.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub struct Queue {
    /// Its lane's id in hexadecimal digits.
    pub lane: String,
    /// Its own id in hexadecimal digits.
    pub group: String,
    /// Its jobs.
    pub depth: Depth,
}

/// The metrics of one stream.
#[derive(Debug)]
pub struct Figures {
    /// The main stream's id.
    pub id: Bytes32,
    /// False if it is quarantined, or its storage fails.
    pub is_up: bool,
    /// Its sizes.
    pub usage: Usage,
    /// Its counts.
    pub totals: Totals,
    /// Its groups.
    pub queues: Vec<Queue>,
}

impl Serving {
    pub(super) fn totals(&self) -> Totals {
        let (exchange, mut totals) = (&self.stream.exchange, self.earlier.clone());
        let counters = exchange.counters();
        totals.requests += counters.requests;
        totals.appends += counters.appends;
        totals.commits += exchange.env.store.commits();
        totals.failed_commits += exchange.env.store.failed_commits();
        for (code, count) in counters.refusals {
            *totals.refusals.entry(code.name().to_owned()).or_default() += count;
        }
        totals
    }

    pub(super) fn queues(&self) -> Result<Vec<Queue>> {
        let exchange = &self.stream.exchange;
        if exchange.env.stream().delivery_class != DeliveryClass::Standard {
            return Ok(Vec::new());
        }
        let depths = exchange.groups.depths()?.into_iter();
        Ok(depths
            .map(|(id, depth)| Queue { lane: id.lane_id.to_string(), group: id.group_id.to_string(), depth })
            .collect())
    }
}

impl Registry {
    /// The figures of every stream of a data folder, or of those that this node of a cluster has. It blocks on the storage.
    pub fn figures(&self) -> Vec<Figures> {
        let mut all = Vec::new();
        for (id, _) in self.entries() {
            if let Some((entry, _held)) = self.hold(&id) {
                all.push(Figures::of(id, entry));
            }
        }
        if !self.is_shared {
            if let Err(error) = self.add_closed(&mut all) {
                tracing::warn!("the closed streams are missing from the metrics: {error:#}");
            }
        }
        all
    }

    /// `all` has the open streams in the order of their ids.
    fn add_closed(&self, all: &mut Vec<Figures>) -> Result<()> {
        let open = all.len();
        for row in self.latest_notes() {
            let (id, note) = row?;
            let Some(report) = note.report.filter(|_| all[..open].binary_search_by_key(&id, |it| it.id).is_err())
            else {
                continue;
            };
            let totals = if note.run == Some(self.idle.run) { note.totals } else { Totals::default() };
            let is_up = report.get("problem").is_none();
            all.push(Figures { id, is_up, usage: serde_json::from_value(report)?, totals, queues: note.queues });
        }
        Ok(())
    }
}

impl Figures {
    fn of(id: Bytes32, entry: Entry) -> Self {
        let (totals, queues) = match &entry {
            Entry::Serving(serving) => (serving.totals(), serving.queues()),
            Entry::Quarantined { .. } => (Totals::default(), Ok(Vec::new())),
        };
        let warn = |error: &_| tracing::warn!(stream = %id, "the groups are missing from the metrics: {error:#}");
        let Report { problem, usage, .. } = Report::of(&id, entry);
        Self { id, is_up: problem.is_none(), usage, totals, queues: queues.inspect_err(warn).unwrap_or_default() }
    }
}
