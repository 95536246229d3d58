//! Gets and scans as SQL. Each statement also checks the fencing number.

use remuda_store::{Error, Read, Result, Row, Scan};

use crate::session::Parameters;

const GET: &str = "
    SELECT (SELECT value FROM remuda_rows WHERE store = $1 AND key = $3)
    FROM remuda_stores WHERE id = $1 AND fence = coalesce($2, fence)";

macro_rules! scan {
    ($order:literal) => {
        concat!(
            "SELECT page.key, page.value FROM remuda_stores LEFT JOIN (
                SELECT key, value FROM remuda_rows WHERE store = $1 AND key >= $3 AND key < $4 ORDER BY key ",
            $order,
            " LIMIT $5
            ) AS page ON true WHERE id = $1 AND fence = coalesce($2, fence)"
        )
    };
}

pub(crate) fn lease_lost() -> Error {
    Error::Unavailable("this process no longer holds the store's lease".into())
}

/// The rows of one store. `query` runs a statement.
pub(crate) struct Reader<Q> {
    pub store: i64,
    pub fence: Option<i64>,
    pub query: Q,
}

impl<Q: Fn(&str, &Parameters<'_>) -> Result<Vec<tokio_postgres::Row>>> Read for Reader<Q> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        Ok((self.query)(GET, &[&self.store, &self.fence, &key])?.first().ok_or_else(lease_lost)?.get(0))
    }

    fn scan(&self, Scan { keys, reverse, limit }: &Scan) -> Result<Vec<Row>> {
        let (sql, limit) =
            (if *reverse { scan!("DESC") } else { scan!("ASC") }, i64::try_from(*limit).unwrap_or(i64::MAX));
        let found = (self.query)(sql, &[&self.store, &self.fence, &keys.start, &keys.end, &limit])?;
        if found.is_empty() {
            return Err(lease_lost());
        }
        // An empty range gives one row of nulls. SQL does not promise that the join keeps the order.
        let mut rows: Vec<Row> = found.iter().filter_map(|row| row.get::<_, Option<_>>(0).zip(row.get(1))).collect();
        rows.sort_unstable_by(|(a, _), (b, _)| if *reverse { b.cmp(a) } else { a.cmp(b) });
        Ok(rows)
    }
}
