//! An object store with byte keys and values, confined to one user's key prefix.

use std::cell::OnceCell;
use std::future::{Future, IntoFuture};
use std::rc::Rc;

use idb::request::GetStoreRequest;
use idb::{CursorDirection, KeyRange, Query, Request};
use js_sys::{ArrayBuffer, Uint8Array};
use remuda_position::StoreError;
use wasm_bindgen::{JsCast, JsValue};
use web_sys::IdbRequest;

use super::deadline::{in_time, Deletion};
use super::transaction::error;

/// One value for each requested key.
type Values = Vec<Option<Vec<u8>>>;

/// Rows in the first step of a read by size. Later steps adapt to the average row size.
/// 17 full rows exceed 1 MiB, so an iterator's page needs one step.
const FIRST_ROWS: usize = 17;
const MAX_ROWS: usize = 1_024;

/// An object store inside a transaction. Ranges include both ends. A write has succeeded only when the transaction completes.
pub struct ObjectStore {
    pub(super) inner: idb::ObjectStore,
    pub(super) prefix: Rc<[u8]>,
    pub(super) deletion: Rc<OnceCell<Deletion>>,
}

impl ObjectStore {
    fn key(&self, key: &[u8]) -> JsValue {
        Uint8Array::from([&self.prefix, key].concat().as_slice()).into()
    }

    fn range(&self, first: &[u8], last: &[u8]) -> Result<Query, StoreError> {
        KeyRange::bound(&self.key(first), &self.key(last), None, None).map(Query::from).map_err(error)
    }

    fn key_bytes(&self, key: &JsValue) -> Result<Vec<u8>, StoreError> {
        let bytes = Uint8Array::new(key.dyn_ref::<ArrayBuffer>().ok_or(StoreError::Corrupt)?).to_vec();
        bytes.strip_prefix(&*self.prefix).map(<[u8]>::to_vec).ok_or(StoreError::Corrupt)
    }

    pub async fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        answer(self.inner.get(self.key(key)))?.await?.map(|value| Ok(view(value)?.to_vec())).transpose()
    }

    /// A value that need not be bytes.
    pub async fn get_value(&self, key: &[u8]) -> Result<Option<JsValue>, StoreError> {
        answer(self.inner.get(self.key(key)))?.await
    }

    pub fn put_value(&self, key: &[u8], value: &JsValue) -> Result<(), StoreError> {
        self.inner.put(value, Some(&self.key(key))).map(drop).map_err(error)
    }

    /// Whether a string key exists. Such a key has no prefix.
    pub async fn has_name(&self, name: &str) -> Result<bool, StoreError> {
        Ok(answer(self.inner.get(JsValue::from_str(name)))?.await?.is_some())
    }

    pub fn put_name(&self, name: &str) -> Result<(), StoreError> {
        self.inner.put(&JsValue::TRUE, Some(&JsValue::from_str(name))).map(drop).map_err(error)
    }

    pub fn delete_name(&self, name: &str) -> Result<(), StoreError> {
        self.inner.delete(JsValue::from_str(name)).map(drop).map_err(error)
    }

    /// The string keys that begin with `start`.
    pub async fn names(&self, start: &str) -> Result<Vec<String>, StoreError> {
        let last = [start, "\u{ffff}"].concat();
        let range = KeyRange::bound(&start.into(), &last.into(), None, None).map_err(error)?;
        let keys = answer(self.inner.get_all_keys(Some(range.into()), None))?.await?;
        Ok(keys.iter().filter_map(JsValue::as_string).collect())
    }

    /// Requests many values now. IndexedDB answers in order, so only the last request needs a listener.
    pub fn get_each<'a>(
        &self,
        keys: impl Iterator<Item = &'a [u8]>,
    ) -> Result<impl Future<Output = Result<Values, StoreError>>, StoreError> {
        let mut requests: Vec<GetStoreRequest> =
            keys.map(|key| self.inner.get(self.key(key))).collect::<Result<_, _>>().map_err(error)?;
        let last = requests.pop().map(|last| answer(Ok(last))).transpose()?;
        Ok(async move {
            let Some(last) = last else { return Ok(Vec::new()) };
            // A failed request aborts those after it, so the first error is the cause.
            let first_error = || requests.iter().find_map(|it| it.error().ok().flatten()).map(idb::Error::DomException);
            let last = last.await.map_err(|own| first_error().map_or(own, error))?;
            let values =
                requests.iter().map(|request| request.result().map_err(error)).chain([Ok(last.unwrap_or_default())]);
            values
                .map(|value| Some(value?).filter(|it| !it.is_undefined()).map(|it| Ok(view(it)?.to_vec())).transpose())
                .collect()
        })
    }

    pub fn put(&self, key: &[u8], value: &[u8]) -> Result<(), StoreError> {
        // A copy, because a view would store the whole wasm memory.
        self.inner.put(&Uint8Array::from(value), Some(&self.key(key))).map(drop).map_err(error)
    }

    /// As [`Self::put`], but aborts the transaction if the key has a row.
    pub fn add(&self, key: &[u8], value: &[u8]) -> Result<Addition, StoreError> {
        let request = self.inner.add(&Uint8Array::from(value), Some(&self.key(key))).map_err(error)?;
        Ok(Addition(request.into()))
    }

    pub fn delete(&self, key: &[u8]) -> Result<(), StoreError> {
        self.inner.delete(self.key(key)).map(drop).map_err(error)
    }

    pub fn delete_range(&self, first: &[u8], last: &[u8]) -> Result<(), StoreError> {
        self.deletion.get_or_init(Deletion::begin);
        self.inner.delete(self.range(first, last)?).map(drop).map_err(error)
    }

    pub async fn last_key(&self, first: &[u8], last: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        let cursor =
            answer(self.inner.open_key_cursor(Some(self.range(first, last)?), Some(CursorDirection::Prev)))?.await?;
        cursor.map(|cursor| self.key_bytes(&cursor.key().map_err(error)?)).transpose()
    }

    pub async fn keys(&self, first: &[u8], last: &[u8], limit: usize) -> Result<Vec<Vec<u8>>, StoreError> {
        let keys = answer(self.inner.get_all_keys(Some(self.range(first, last)?), count(limit)))?.await?;
        keys.iter().map(|key| self.key_bytes(key)).collect()
    }

    /// The values stay outside wasm memory until the caller copies them.
    pub async fn values(&self, first: &[u8], last: &[u8], limit: usize) -> Result<Vec<Uint8Array>, StoreError> {
        answer(self.inner.get_all(Some(self.range(first, last)?), count(limit)))?.await?.into_iter().map(view).collect()
    }

    /// Keys and values within both limits, and at least one if there is one.
    pub async fn page(
        &self,
        first: &[u8],
        last: &[u8],
        max_rows: usize,
        max_bytes: usize,
    ) -> Result<Vec<(Vec<u8>, Vec<u8>)>, StoreError> {
        let (mut page, mut bytes, mut next) = (Vec::new(), 0_usize, first.to_vec());
        while next.as_slice() <= last {
            let fitting = bytes
                .checked_div(page.len())
                .map_or(FIRST_ROWS.min(max_bytes), |average| (max_bytes - bytes) / average.max(1));
            let limit = fitting.min(max_rows - page.len()).clamp(1, MAX_ROWS);
            let (keys, values) =
                futures_util::future::try_join(self.keys(&next, last, limit), self.values(&next, last, limit)).await?;
            let is_last_step = keys.len() < limit;
            for (key, value) in keys.into_iter().zip(values) {
                bytes = bytes.saturating_add(usize::try_from(value.length()).map_err(|_| StoreError::Corrupt)?);
                if bytes > max_bytes && !page.is_empty() {
                    return Ok(page);
                }
                page.push((key, value.to_vec()));
            }
            match page.last() {
                Some((key, _)) if !is_last_step && bytes < max_bytes && page.len() < max_rows => {
                    next = [key.as_slice(), &[0]].concat()
                }
                _ => break,
            }
        }
        Ok(page)
    }
}

/// The request of [`ObjectStore::add`].
pub struct Addition(IdbRequest);

impl Addition {
    /// Whether it has failed because its key had a row.
    pub fn met_a_row(&self) -> bool {
        self.0.error().ok().flatten().is_some_and(|error| error.name() == "ConstraintError")
    }
}

fn count(limit: usize) -> Option<u32> {
    u32::try_from(limit).ok().filter(|limit| *limit < u32::MAX)
}

fn view(value: JsValue) -> Result<Uint8Array, StoreError> {
    value.dyn_into().map_err(|_| StoreError::Corrupt)
}

/// Starts listening to a request. The future may be dropped at any time. No answer in time means a lost connection.
fn answer<R, T>(request: Result<R, idb::Error>) -> Result<impl Future<Output = Result<T, StoreError>>, StoreError>
where
    R: IntoFuture<Output = Result<T, idb::Error>> + Into<IdbRequest> + From<IdbRequest>,
{
    let detach = Detach(request.map_err(error)?.into());
    let future = R::from(detach.0.clone()).into_future();
    Ok(async move {
        let _detach = detach;
        in_time(future).await.ok_or(StoreError::Evicted)?.map_err(error)
    })
}

/// `idb` frees a dropped request's callbacks but leaves them attached, so its next event would throw.
struct Detach(IdbRequest);

impl Drop for Detach {
    fn drop(&mut self) {
        self.0.set_onsuccess(None);
        self.0.set_onerror(None);
    }
}
