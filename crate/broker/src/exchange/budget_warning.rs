//! Warns in the log when a budget passes 70%. A member's share can be full from 80% on.

use anyhow::Result;

use super::Exchange;
use crate::table::Cell;

const WARNING_PERCENT: u128 = 70;
/// One bit for each budget that is above the mark. It is stored, because an idle stream is loaded again and again.
const WARNED: Cell<u64> = Cell::new("warned-budgets");

impl Exchange {
    /// Warns once each time that a budget crosses the mark.
    pub(super) fn warn_of_budgets(&self) -> Result<()> {
        let usage = self.usage()?;
        let warned = WARNED.get(&*self.env.store)?.unwrap_or(0);
        let mut filling = 0;
        for (index, (name, budget, used_bytes)) in usage.budgets().into_iter().enumerate() {
            let limit_bytes = budget.size(usage.other_limit_bytes);
            if u128::from(used_bytes) * 100 < u128::from(limit_bytes) * WARNING_PERCENT {
                continue;
            }
            let bit = 1_u64 << index;
            filling |= bit;
            if warned & bit == 0 {
                tracing::warn!(
                    stream = %self.env.stream_id(),
                    budget = name,
                    used_bytes,
                    limit_bytes,
                    "a budget has reached {WARNING_PERCENT}%; {}", budget.advice(usage.other_limit_bytes)
                );
            }
        }
        if filling == warned {
            return Ok(());
        }
        self.env.store.write(|transaction| {
            WARNED.put(transaction, &filling);
            Ok(())
        })
    }
}
