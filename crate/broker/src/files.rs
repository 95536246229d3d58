//! The file store of a stream (§10). `spec/FILES.md` has the format.
//!
//! A file is named by the SHA-256 of its manifest, which lists the SHA-256 of each chunk. The caller supplies those hashes,
//! because the proof of a request already covers them. No upload can therefore damage another.

use std::collections::BTreeSet;

use anyhow::{Context, Result};
use remuda_store::{Read, Transaction};
use remuda_wire::grant::{StreamGrant, Verb};
use remuda_wire::scope::LaneScope;
use remuda_wire::{object, Bytes, Bytes32, Canonical};
use serde::Serialize;

use crate::deleted_files;
use crate::documents::{require_lane, Denied};
use crate::env::Env;
use crate::erasure::MUST_REWRITE;
use crate::expiry::Cutoff;
use crate::grant::AdmittedGrant;
use crate::lane_book::check_open;
use crate::quota::{Budget, Member};
use crate::refusal::Code;
use crate::table::{size, Blobs, Raw, Step, Table};

/// The plaintext bytes of every chunk but the last.
const CHUNK_BYTES: u64 = 512 << 10;
const TAG_BYTES: u64 = 16;
const MAX_CHUNKS: usize = 512;
const MAX_FILE_BYTES: u64 = 256 << 20;
/// A manifest's version and size.
const HEADER_BYTES: usize = 9;
/// The largest manifest or chunk.
pub const MAX_BODY_BYTES: usize = (512 << 10) + 16;
/// An upload that gets no chunk for this long is deleted.
pub const UPLOAD_MS: u64 = 86_400_000;
/// What the rows of a file add, and what those of each chunk add.
const FILE_ROW_BYTES: u64 = 300;
const CHUNK_ROW_BYTES: u64 = 100;
/// The most files that one page of a listing examines.
const PAGE_FILES: usize = 256;

const FILES: Table<Bytes32, StoredFile> = Table::new("files");
const MANIFESTS: Table<Bytes32, Raw> = Table::new("file-manifests");
const CHUNKS: Blobs<(Bytes32, u32)> = Blobs::new("file-chunks");
/// A file without a row here is complete.
const UPLOADS: Table<Bytes32, Upload> = Table::new("file-uploads");
/// By lane and file.
const ERASED: Table<(Bytes32, Bytes32), bool> = Table::new("erased-files");

object! {
    /// A file, complete or not.
    pub struct StoredFile { lane: Bytes32, member: Member, size: u64, stored_at_ms: u64, }
}

object! {
    /// An unfinished upload. `received` has a zero for each missing chunk.
    pub struct Upload { touched_ms: u64, received: Bytes<MAX_CHUNKS>, }
}

impl StoredFile {
    /// The index and the stored length of each chunk. An empty file has one chunk.
    fn chunks(&self) -> impl Iterator<Item = (u32, u64)> {
        let size = self.size;
        let length = move |index: u64| (size - index * CHUNK_BYTES).min(CHUNK_BYTES) + TAG_BYTES;
        (0..).zip((0..size.div_ceil(CHUNK_BYTES).max(1)).map(length))
    }

    fn chunk_length(&self, index: u32) -> Result<u64, Denied> {
        let found = self.chunks().find(|(at, _)| *at == index);
        found.map(|(_, length)| length).ok_or_else(|| Denied::malformed(format!("the file has no chunk {index}")))
    }

    fn charge(&self) -> u64 {
        FILE_ROW_BYTES + self.chunks().map(|(_, length)| length + CHUNK_ROW_BYTES).sum::<u64>()
    }

    fn remove(&self, transaction: &Transaction<'_>, id: Bytes32) -> Result<()> {
        self.chunks().for_each(|(index, length)| CHUNKS.delete(transaction, (id, index), length));
        FILES.delete(transaction, id);
        MANIFESTS.delete(transaction, id);
        UPLOADS.delete(transaction, id);
        Budget::Files.refund(transaction, self.member, self.charge())
    }
}

/// A manifest or a chunk, with its verified SHA-256.
#[derive(Debug)]
pub struct Hashed {
    /// The content.
    pub bytes: Vec<u8>,
    /// Its SHA-256.
    pub hash: Bytes32,
}

/// One page of a listing.
#[derive(Debug, Serialize)]
pub struct Listing {
    files: Vec<Listed>,
    /// The file to continue after, unless this is the last page.
    next: Option<String>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Listed {
    hash: String,
    lane: String,
    member: String,
    size: u64,
    stored_at_ms: u64,
}

/// Starts or resumes an upload, and returns the chunks that are missing. A new upload is charged in full.
///
/// With `copied_for`, a moderator copies that member's file from another stream. Its lane may then be closed or missing,
/// and the member's share is not checked.
///
/// # Errors
/// When the manifest is invalid, the lane takes no records, or the budget is used up.
pub fn begin(
    env: &Env,
    caller: &AdmittedGrant,
    lane: Bytes32,
    manifest: Hashed,
    copied_for: Option<Member>,
) -> Result<Vec<u32>, Denied> {
    require_lane(&caller.grant, &lane)?;
    if copied_for.is_some() && !is_moderator(caller) {
        return Err(Denied::Forbidden("copying a member's file needs LANE_ADMIN and GROUP_ADMIN".into()));
    }
    let (id, member, now_ms) = (manifest.hash, copied_for.unwrap_or(caller.member()), env.now_ms());
    let file = StoredFile { lane, member, size: parse_size(&manifest.bytes)?, stored_at_ms: now_ms };
    let count = file.chunks().count();
    if manifest.bytes.len() != HEADER_BYTES + 32 * count {
        return Err(Denied::malformed(format!("the manifest of {} bytes must list {count} hashes", file.size)));
    }
    env.store.write(|transaction| {
        if let Some(known) = FILES.get(transaction, id)? {
            if known.lane != lane {
                return Err(Denied::Forbidden("the file belongs to another lane".into()));
            }
            let received = UPLOADS.get(transaction, id)?.map(|upload| upload.received.into_vec()).unwrap_or_default();
            return Ok((0..).zip(received).filter(|(_, flag)| *flag == 0).map(|(index, _)| index).collect());
        }
        if ERASED.get(transaction, (lane, id))?.is_some() {
            return Err(Denied::DeletedFile);
        }
        if copied_for.is_none() {
            check_open(transaction, &lane)?.map_err(|refusal| match refusal.code {
                Code::LaneNotFound => Denied::NoLane,
                _ => Denied::Forbidden(refusal.message),
            })?;
        }
        let sharer = if copied_for.is_some() { Member::NOBODY } else { member };
        let admitted = Budget::Files.admit(transaction, env.limit(), sharer, file.charge())?;
        admitted.map_err(|refusal| Denied::Full(refusal.message))?;
        Budget::Files.charge(transaction, member, file.charge())?;
        deleted_files::remove(transaction, id)?;
        FILES.put(transaction, id, &file);
        MANIFESTS.put(transaction, id, &Raw(manifest.bytes));
        record_upload(transaction, id, now_ms, vec![0; count])?;
        Ok(file.chunks().map(|(index, _)| index).collect())
    })
}

fn parse_size(manifest: &[u8]) -> Result<u64, Denied> {
    let size = match manifest.first_chunk::<HEADER_BYTES>() {
        Some([1, size @ ..]) => u64::from_be_bytes(*size),
        _ => return Err(Denied::malformed("a manifest starts with the version 1 and the size")),
    };
    if size > MAX_FILE_BYTES {
        return Err(Denied::malformed(format!("a file has at most {MAX_FILE_BYTES} bytes, not {size}")));
    }
    Ok(size)
}

fn record_upload(transaction: &Transaction<'_>, id: Bytes32, touched_ms: u64, received: Vec<u8>) -> Result<()> {
    if received.contains(&0) {
        UPLOADS.put(transaction, id, &Upload { touched_ms, received: Bytes::new(received)? });
    } else {
        UPLOADS.delete(transaction, id);
    }
    Ok(())
}

/// Stores a chunk durably. The last missing one completes the file, and a repeated one changes nothing.
///
/// # Errors
/// When the upload is unknown, or its manifest lists another chunk.
pub fn put_chunk(env: &Env, grant: &StreamGrant, id: Bytes32, index: u32, chunk: &Hashed) -> Result<(), Denied> {
    env.store.write(|transaction| {
        let length = find(transaction, grant, id)?.chunk_length(index)?;
        let at = usize::try_from(index).map_err(Denied::malformed)?;
        let manifest = MANIFESTS.get(transaction, id)?.context("a file has no manifest")?.0;
        let listed = manifest.get(HEADER_BYTES..).and_then(|hashes| hashes.chunks(32).nth(at));
        if size(chunk.bytes.len()) != length || listed != Some(&chunk.hash.0[..]) {
            return Err(Denied::malformed(format!("chunk {index} is not the one that the manifest lists")));
        }
        let Some(upload) = UPLOADS.get(transaction, id)? else { return Ok(()) };
        let mut received = upload.received.into_vec();
        let Some(flag @ 0) = received.get_mut(at) else { return Ok(()) };
        *flag = 1;
        CHUNKS.put(transaction, (id, index), &chunk.bytes);
        Ok(record_upload(transaction, id, env.now_ms(), received)?)
    })
}

/// A chunk of a complete file, or its manifest when `index` is `None`.
///
/// # Errors
/// When the file is unknown, incomplete or outside the grant.
pub fn get(env: &Env, grant: &StreamGrant, id: Bytes32, index: Option<u32>) -> Result<Vec<u8>, Denied> {
    let read = |source: &dyn Read| -> Result<Vec<u8>, Denied> {
        let file = find(source, grant, id)?;
        if UPLOADS.get(source, id)?.is_some() {
            return Err(Denied::NoFile);
        }
        match index {
            Some(index) => Ok(CHUNKS.get(source, (id, index), file.chunk_length(index)?)?),
            None => Ok(MANIFESTS.get(source, id)?.context("a file has no manifest")?.0),
        }
    };
    // The file can be deleted during the first read. The second excludes writers.
    match read(&*env.store) {
        Err(Denied::Failed(_)) => env.store.write(|transaction| read(transaction)),
        outcome => outcome,
    }
}

fn find(source: &dyn Read, grant: &StreamGrant, id: Bytes32) -> Result<StoredFile, Denied> {
    let Some(file) = FILES.get(source, id)? else {
        return Err(if deleted_files::contains(source, id)? { Denied::DeletedFile } else { Denied::NoFile });
    };
    require_lane(grant, &file.lane)?;
    Ok(file)
}

/// Every member gets `LANE_ADMIN` by default, so that verb alone must not reach the files of others.
fn is_moderator(caller: &AdmittedGrant) -> bool {
    [Verb::LaneAdmin, Verb::GroupAdmin].into_iter().all(|verb| caller.grant.verbs.contains(verb))
}

/// Deletes a file or an upload. An unknown file is no error.
///
/// # Errors
/// Unless the caller uploaded the file or is a moderator.
pub fn delete(env: &Env, caller: &AdmittedGrant, id: Bytes32) -> Result<(), Denied> {
    env.store.write(|transaction| {
        let Some(file) = FILES.get(transaction, id)? else {
            // The reference of a queued file can reach readers before its upload begins.
            if caller.grant.verbs.contains(Verb::Append) {
                deleted_files::insert(transaction, id)?;
            }
            return Ok(());
        };
        require_lane(&caller.grant, &file.lane)?;
        let is_own = file.member == caller.member() && caller.grant.verbs.contains(Verb::Append);
        if !is_own && !is_moderator(caller) {
            let cause = "only its uploader with APPEND, or a grant with LANE_ADMIN and GROUP_ADMIN, may delete a file";
            return Err(Denied::Forbidden(cause.into()));
        }
        deleted_files::insert(transaction, id)?;
        MUST_REWRITE.put(transaction, &true);
        Ok(file.remove(transaction, id)?)
    })
}

/// The lane and the uploader of a file or an upload.
///
/// # Errors
/// When the store fails.
pub fn describe(env: &Env, id: Bytes32) -> Result<Option<(Bytes32, Member)>> {
    Ok(FILES.get(&*env.store, id)?.map(|file| (file.lane, file.member)))
}

/// Deletes those of the files that belong to the lane, by the owner's order. They cannot be uploaded again.
pub(crate) fn erase(env: &Env, lane: Bytes32, ids: &[Bytes32]) -> Result<()> {
    for &id in ids {
        env.store.write(|transaction| {
            let file = FILES.get(transaction, id)?;
            if file.as_ref().is_some_and(|file| file.lane != lane) {
                return Ok(());
            }
            ERASED.put(transaction, (lane, id), &true);
            MUST_REWRITE.put(transaction, &true);
            deleted_files::insert(transaction, id)?;
            file.map_or(Ok(()), |file| file.remove(transaction, id))
        })?;
    }
    Ok(())
}

/// Notes the files that an earlier stream has deleted, except those that this stream has. Returns all deleted files, oldest first.
///
/// # Errors
/// Unless the caller's grant covers every lane. Only a moderator may pass `inherited` files.
pub fn deleted(env: &Env, caller: &AdmittedGrant, inherited: &[Bytes32]) -> Result<Vec<Bytes32>, Denied> {
    if !matches!(caller.grant.lane_scope, LaneScope::Any) {
        return Err(Denied::Forbidden("the list of deleted files needs a grant for every lane".into()));
    }
    if !inherited.is_empty() && !is_moderator(caller) {
        return Err(Denied::Forbidden("copying deletions needs LANE_ADMIN and GROUP_ADMIN".into()));
    }
    for ids in inherited.chunks(PAGE_FILES) {
        env.store.write(|transaction| {
            for &id in ids {
                if FILES.get(transaction, id)?.is_none() {
                    deleted_files::insert(transaction, id)?;
                }
            }
            anyhow::Ok(())
        })?;
    }
    Ok(deleted_files::list(&*env.store)?)
}

/// The complete files of the grant's lanes, ascending by id. A page before the last may be empty.
///
/// # Errors
/// When the store fails.
pub fn list(env: &Env, grant: &StreamGrant, after: Option<Bytes32>) -> Result<Listing> {
    let rows = FILES.range(&*env.store, after.unwrap_or(Bytes32::ZERO)..=Bytes32([0xff; 32]));
    let mut listing = Listing { files: Vec::new(), next: None };
    for (row, number) in rows.zip(1..=PAGE_FILES) {
        let (id, StoredFile { lane, member, size, stored_at_ms }) = row?;
        listing.next = (number == PAGE_FILES).then(|| id.to_string());
        if Some(id) != after && grant.lane_scope.contains(&lane) && UPLOADS.get(&*env.store, id)?.is_none() {
            let (hash, lane, member) = (id.to_string(), lane.to_string(), hex::encode(member.to_bytes()));
            listing.files.push(Listed { hash, lane, member, size, stored_at_ms });
        }
    }
    Ok(listing)
}

/// Deletes the uploads that got no chunk since `cutoff`, one in each transaction.
pub(crate) fn expire_uploads(env: &Env, cutoff: Cutoff) -> Result<()> {
    let is_live = |upload: &Upload| (cutoff.before_ms..=cutoff.now_ms).contains(&upload.touched_ms);
    for row in UPLOADS.all(&*env.store) {
        let (id, seen) = row?;
        if is_live(&seen) {
            continue;
        }
        env.store.write(|transaction| match (UPLOADS.get(transaction, id)?, FILES.get(transaction, id)?) {
            (Some(upload), Some(file)) if upload.touched_ms < cutoff.before_ms => file.remove(transaction, id),
            // After the clock has stepped back, the period starts again.
            (Some(upload), _) => record_upload(transaction, id, cutoff.now_ms, upload.received.into_vec()),
            (None, _) => Ok(()),
        })?;
    }
    Ok(())
}

/// Deletes the unfinished uploads of these members, one in each transaction.
pub(crate) fn delete_uploads(env: &Env, members: &BTreeSet<Member>) -> Result<()> {
    for row in UPLOADS.all(&*env.store) {
        let (id, _) = row?;
        env.store.write(|transaction| match (UPLOADS.get(transaction, id)?, FILES.get(transaction, id)?) {
            (Some(_), Some(file)) if members.contains(&file.member) => file.remove(transaction, id),
            _ => Ok(()),
        })?;
    }
    Ok(())
}

/// Deletes the files and uploads of closed lanes.
pub(crate) fn delete_lanes(env: &Env, lanes: &[Bytes32]) -> Result<()> {
    let mut from = Bytes32::ZERO;
    let work = |transaction: &Transaction<'_>, step: &mut Step| {
        for row in FILES.range(transaction, from..=Bytes32([0xff; 32])) {
            let (id, file) = row?;
            from = id;
            if step.is_full() {
                break;
            }
            let is_deleted = lanes.contains(&file.lane);
            step.spend(if is_deleted { usize::try_from(file.size)? } else { 0 });
            if is_deleted {
                deleted_files::insert(transaction, id)?;
                file.remove(transaction, id)?;
            }
        }
        Ok(())
    };
    Step::repeat(&env.store, work).map(drop)
}
