//! `Topics`: the topics of one database.

use futures_util::future::{pending, select, Either};
use js_sys::Promise;
use remuda::topics::{Applied, RejectionReason, SyncError};
use remuda_wasm_js::object::{number, Builder};
use remuda_wasm_js::options::{bytes, optional, unsigned};
use remuda_wasm_js::storage::{undated_retention, usage};
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;
use wasm_bindgen_futures::JsFuture;

use crate::from_js::{messages, topic, topics};
use crate::open::parts;
use crate::to_js::{self, error};

/// The topics of one database. Methods take `&self`, so that calls may overlap.
#[wasm_bindgen]
pub struct Topics(pub(crate) remuda::topics::Topics, String);

#[wasm_bindgen]
impl Topics {
    /// Opens the database; does not touch the network.
    ///
    /// # Errors
    /// Throws `misuse/argument`; a `store/…`.
    pub async fn open(options: JsValue) -> Result<Topics, JsValue> {
        let (parts, partition) = parts(&options).await?;
        Ok(Self(remuda::topics::Topics::from_parts(parts).await.map_err(error)?, partition))
    }

    /// Names them among what runs over a database: there is one set of topics for each backend.
    #[wasm_bindgen(getter)]
    pub fn key(&self) -> String {
        format!("topics{}", self.1)
    }

    /// The part of [`Topics::key`] that names the backend. It is empty for the user's first one.
    #[wasm_bindgen(getter)]
    pub fn partition(&self) -> String {
        self.1.clone()
    }

    /// Receives, processes and sends until [`Topics::close`]. Once.
    ///
    /// # Errors
    /// Throws `misuse/already-started`; a `store/…` when the database fails.
    pub async fn run(&self) -> Result<(), JsValue> {
        self.0.run().await.map_err(error)
    }

    /// The scope in numbers.
    pub fn status(&self) -> JsValue {
        to_js::status(&self.0)
    }

    /// Every topic that is followed: `{ generation, state, topics }`.
    ///
    /// # Errors
    /// Throws a `store/…`.
    #[wasm_bindgen(js_name = catchUp)]
    pub async fn catch_up(&self) -> Result<JsValue, JsValue> {
        let catch_up = self.0.catch_up().await.map_err(error)?;
        Ok(to_js::catch_up(&catch_up, self.0.status().connection.filter(|_| self.0.is_running())))
    }

    /// Follows topics from now on, in every tab and after every restart.
    ///
    /// # Errors
    /// Throws `streaming/topic`; a `store/…`.
    pub async fn follow(&self, names: JsValue) -> Result<(), JsValue> {
        self.0.follow(&topics(&names)?).await.map_err(error)
    }

    /// Follows them no longer.
    ///
    /// # Errors
    /// Throws as [`Topics::follow`].
    pub async fn unfollow(&self, names: JsValue) -> Result<(), JsValue> {
        self.0.unfollow(&topics(&names)?).await.map_err(error)
    }

    /// Processes topics through the heads that the backend has now; of null, everything that is followed. Answers what was
    /// not reached, which is nothing on success. Once `aborted` settles, it stops querying and answers null.
    ///
    /// # Errors
    /// Throws `streaming/topic`; a `store/…`.
    pub async fn sync(
        &self,
        names: JsValue,
        timeout_ms: Option<u32>,
        aborted: Option<Promise>,
    ) -> Result<JsValue, JsValue> {
        let scope = if names.is_null() || names.is_undefined() { None } else { Some(topics(&names)?) };
        let syncing = Box::pin(self.0.sync(scope.as_deref(), timeout_ms.map(u64::from)));
        let aborted = aborted.map_or(Either::Left(pending()), |promise| Either::Right(JsFuture::from(promise)));
        let Either::Left((outcome, _)) = select(syncing, aborted).await else { return Ok(JsValue::NULL) };
        match outcome {
            Ok(()) => Ok(to_js::sync_outcome(&[])),
            Err(SyncError::Unfinished(left)) => Ok(to_js::sync_outcome(&left)),
            Err(SyncError::Failed(failure)) => Err(error(failure)),
        }
    }

    /// Installs a group that this client created: `{ state, epoch, messages }`. It is followed since.
    ///
    /// # Errors
    /// Throws `misuse/argument`; `store/conflict` when it is there already.
    #[wasm_bindgen(js_name = createGroup)]
    pub async fn create_group(&self, group: &str, created: JsValue) -> Result<(), JsValue> {
        let group = topic(group)?;
        let created = Applied {
            state: bytes(&created, "state")?,
            epoch: optional(&created, "epoch").map_or(Ok(0), |_| unsigned(&created, "epoch"))?,
            messages: messages(&created, Some(group), None)?,
            ..Applied::default()
        };
        self.0.create_group(group, created).await.map_err(error)
    }

    /// What was terminally rejected of a topic: `[{ sequenceId, reason, number }]`.
    ///
    /// # Errors
    /// Throws `streaming/topic`; a `store/…`.
    pub async fn rejections(&self, name: &str) -> Result<js_sys::Array, JsValue> {
        let rejected = self.0.rejections(topic(name)?).await.map_err(error)?;
        let convert = |(place, reason): (remuda_streaming::SequenceId, RejectionReason)| {
            let (reason, code) = match reason {
                RejectionReason::Validation(code) => ("validation", Some(code)),
                RejectionReason::InvalidReference => ("invalid-reference", None),
                RejectionReason::StaleWelcome => ("stale-welcome", None),
                RejectionReason::ConflictingWelcome => ("conflicting-welcome", None),
                RejectionReason::InvalidAnchor => ("invalid-anchor", None),
                RejectionReason::Expired => ("expired", None),
            };
            Builder::new()
                .with("sequenceId", &place.get())
                .with("reason", reason)
                .with_value("number", &code.map_or(JsValue::NULL, number))
                .build()
        };
        Ok(rejected.into_iter().map(convert).collect())
    }

    /// Deletes the oldest messages and returns their count.
    ///
    /// # Errors
    /// Throws `misuse/argument` or a `store/…`.
    pub async fn prune(&self, limits: JsValue) -> Result<usize, JsValue> {
        self.0.prune(undated_retention(&limits)?).await.map_err(error)
    }

    /// The stored messages: `{ items, bytes }`.
    ///
    /// # Errors
    /// Throws a `store/…`.
    pub async fn usage(&self) -> Result<JsValue, JsValue> {
        Ok(usage(self.0.usage().await.map_err(error)?).build())
    }

    /// Looks at the database now, because another tab wrote to it.
    pub fn wake(&self) {
        self.0.wake();
    }

    /// Closes for good; [`Topics::run`] resolves.
    pub fn close(&self) {
        self.0.stop();
    }
}
