//! What a provider knows of a stream without opening it: its last report, and when it needs maintenance.

use anyhow::Result;
use remuda_broker::table::{Raw, Table};
use remuda_store::{Read, Transaction};
use remuda_wire::Bytes32;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Queue, Totals};

/// A [`Note`] as JSON.
const NOTES: Table<Bytes32, Raw> = Table::new("stream-notes");
/// (time, stream id) -> true. A row whose time is not the note's is outdated.
const DUE: Table<(u64, Bytes32), bool> = Table::new("streams-due");
const DAY_MS: u64 = 86_400_000;

/// The stream's owner writes it. A former owner can overwrite it late, which delays maintenance at worst.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct Note {
    pub report: Option<Value>,
    /// The time of the last request.
    pub used_at_ms: u64,
    /// When some node must open the stream. `None` for a stream without data.
    pub due_ms: Option<u64>,
    /// In a data folder, the id of the process that closed the stream.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<u64>,
    /// The counts of that process.
    #[serde(default, skip_serializing_if = "Totals::is_empty")]
    pub totals: Totals,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub queues: Vec<Queue>,
}

impl Note {
    pub fn read(source: &dyn Read, id: &Bytes32) -> Result<Self> {
        Ok(NOTES.get(source, *id)?.map(|Raw(json)| serde_json::from_slice(&json)).transpose()?.unwrap_or_default())
    }

    pub fn all(source: &dyn Read) -> impl Iterator<Item = Result<(Bytes32, Self)>> + '_ {
        NOTES.all(source).map(|row| row.and_then(|(id, Raw(json))| Ok((id, serde_json::from_slice(&json)?))))
    }

    /// Replaces the stream's note. An empty one is deleted.
    pub fn write(&self, transaction: &Transaction<'_>, id: &Bytes32) -> Result<()> {
        if let Some(before) = Self::read(transaction, id)?.due_ms {
            DUE.delete(transaction, (before, *id));
        }
        if let Some(due_ms) = self.due_ms {
            DUE.put(transaction, (due_ms, *id), &true);
        }
        if self.report.is_none() && self.due_ms.is_none() {
            NOTES.delete(transaction, *id);
        } else {
            NOTES.put(transaction, *id, &Raw(serde_json::to_vec(self)?));
        }
        Ok(())
    }

    /// The times and ids of streams that were due by `now_ms`, earliest first.
    pub fn due(source: &dyn Read, now_ms: u64) -> impl Iterator<Item = Result<(u64, Bytes32)>> + '_ {
        DUE.range(source, (0, Bytes32::ZERO)..=(now_ms, Bytes32([0xff; 32]))).map(|row| Ok(row?.0))
    }

    /// Whether a result of [`Self::due`] still holds. An outdated one is deleted.
    pub fn confirm(transaction: &Transaction<'_>, (due_ms, id): (u64, Bytes32)) -> Result<bool> {
        let is_due = Self::read(transaction, &id)?.due_ms == Some(due_ms);
        if !is_due {
            DUE.delete(transaction, (due_ms, id));
        }
        Ok(is_due)
    }
}

/// The next maintenance of an idle stream: as each of `periods_ms` ends after its last use, and otherwise at doubling intervals.
pub(super) fn next_due_ms(used_at_ms: u64, now_ms: u64, periods_ms: &[u64]) -> u64 {
    let ends = periods_ms.iter().map(|period| used_at_ms.saturating_add(*period).saturating_add(1_000));
    let doubled = now_ms.saturating_add(now_ms.saturating_sub(used_at_ms).max(DAY_MS));
    ends.filter(|end| *end > now_ms).fold(doubled, u64::min)
}

#[cfg(test)]
mod tests {
    use super::{next_due_ms, DAY_MS};

    #[test]
    fn an_idle_stream_is_opened_when_its_retention_ends_and_then_ever_more_rarely() {
        let times = std::iter::successors(Some(0), |now_ms| Some(next_due_ms(0, *now_ms, &[7 * DAY_MS])));
        let days: Vec<_> = times.map(|ms| ms / DAY_MS).take_while(|day| *day < 365).collect();
        assert_eq!(days, [0, 1, 2, 4, 7, 14, 28, 56, 112, 224]);
    }
}
