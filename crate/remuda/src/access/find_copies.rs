//! An earlier stream may have stored an append whose answer was lost. Its copy is then a verified record of the successor.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use remuda_position::outbox::DurableAppend;
use remuda_position::{Store, StoredItem, StoredItemBody};
use remuda_web::network::Pause;
use remuda_wire::record::RecordId;
use remuda_wire::{Bytes32, Remedy};

use super::Source;
use crate::{Failure, Start, Storage};

/// How far back a lane is searched.
const PAGES: usize = 40;
const PAGE_RECORDS: u32 = 250;
/// The lane does not exist, or this client cannot read it. A repeat is then better than a loss.
const UNREADABLE: [&str; 3] = ["provider/lane-", "provider/verb-", "client/no-range-reads"];

/// By message id.
type Copies = BTreeMap<Bytes32, DurableAppend>;

/// Repeats a search until it has a result, or a failure that cannot pass.
pub async fn find_copies(source: &Rc<Source>, lane: Bytes32, ids: &BTreeSet<Bytes32>) -> Result<Copies, Failure> {
    let mut failures = 0;
    loop {
        match search(source, lane, ids).await {
            Err(failure) if UNREADABLE.iter().any(|start| failure.code.starts_with(start)) => return Ok(Copies::new()),
            Err(failure) if failure.remedy == Remedy::Retry => Pause::after(failures).wait().await,
            outcome => return outcome,
        }
        failures += 1;
    }
}

/// It reads in memory, so that the application's positions stay as they are.
async fn search(source: &Rc<Source>, lane: Bytes32, ids: &BTreeSet<Bytes32>) -> Result<Copies, Failure> {
    let remuda = source.open(Storage::Memory).await?;
    let client = remuda.client();
    let spec = remuda.spec(&[lane])?;
    let reader = remuda.reader(spec.clone(), Start::Last(1), 0);
    reader.caught_up().await?;
    if client.store.load(reader.key).await?.is_none() {
        // An empty lane gives no position.
        return Ok(Copies::new());
    }
    let wanted = |(_, item): &(u64, StoredItem)| copy_in(item).filter(|(id, _)| ids.contains(id));
    let mut copies: Copies = client.read(reader.key, 0, usize::MAX).await?.iter().filter_map(wanted).collect();
    let mut after = 0;
    for _ in 0..PAGES {
        if copies.len() == ids.len() || !client.load_earlier(reader.key, &spec, PAGE_RECORDS).await? {
            break;
        }
        let page = client.read(reader.key.earlier(), after, usize::MAX).await?;
        after = page.last().map_or(after, |(number, _)| *number);
        copies.extend(page.iter().filter_map(wanted));
    }
    Ok(copies)
}

fn copy_in(item: &StoredItem) -> Option<(Bytes32, DurableAppend)> {
    let (header, record_id, evidence) = match &item.body {
        StoredItemBody::Record(it) => (&it.header, RecordId::Fast(it.record_id), it.checkpoint),
        StoredItemBody::StandardRecord(it) => (&it.header, RecordId::Standard(it.record_id), it.receipt),
        _ => return None,
    };
    Some((header.client_message_id, DurableAppend { record_id, evidence }))
}
