//! `remuda::topics` as an application uses it, against `remuda-provider --topics`.

use std::cell::RefCell;
use std::future::{ready, Future};
use std::rc::Rc;

use futures_util::future::{try_join, try_join_all};
use futures_util::stream::LocalBoxStream;
use futures_util::StreamExt;
use js_sys::{Function, Promise};
use remuda::topics::{
    Attempt, Block, Delivery, Event, MessageKind, NewMessage, Options, Outcome, Plaintext, Preparation, PrepareRefused,
    Prepared, Processor, Scope, SyncError, Topic, TopicKind, Topics,
};
use remuda::{Callback, Failure, Storage};
use remuda_topics::position::message::{found, import};
use remuda_web::clock::{now_ms, random_bytes, sleep_until};
use remuda_web::IdbStore;
use remuda_wire::Bytes32;
use wasm_bindgen::JsValue;
use wasm_bindgen_futures::JsFuture;

use crate::harness::{in_time, sleep, until};

type Messages = LocalBoxStream<'static, Result<Delivery, Failure>>;

/// Counts the applied envelopes in the group's state, and blocks on the text `future`.
struct Counting;

impl Processor for Counting {
    fn process(&self, attempt: &Attempt<'_>) -> Outcome {
        match Plaintext.process(attempt) {
            Outcome::Applied(applied) if applied.messages[0].content == b"future" => {
                Outcome::Blocked(Block::Unsupported)
            }
            Outcome::Applied(mut applied) => {
                applied.state[0] += 1;
                Outcome::Applied(applied)
            }
            outcome => outcome,
        }
    }

    fn prepare(&self, preparation: &Preparation<'_>) -> Result<Prepared, PrepareRefused> {
        Plaintext.prepare(preparation)
    }
}

/// A file that the runner of these tests serves.
async fn served(name: &str) -> String {
    let fetch = Function::new_with_args("name", "return fetch(`${location.origin}/${name}`).then((it) => it.text())");
    let promise = Promise::from(fetch.call1(&JsValue::UNDEFINED, &name.into()).expect("a promise"));
    JsFuture::from(promise).await.expect("the file is served").as_string().expect("text")
}

fn random_id() -> Bytes32 {
    Bytes32(random_bytes().expect("randomness"))
}

/// Runs a test with a new user and a new group.
async fn run<F: Future<Output = Result<(), Failure>> + 'static>(test: impl FnOnce(Options, Topic) -> F) {
    let mut options = Options::new(served("topics-backend").await, random_id().to_string());
    options.token = Some(Callback::new(|()| async { Ok(served("topics-token").await) }));
    let group = Topic::new(TopicKind::Group, &random_id().0[..16]).expect("a group");
    in_time(test(options, group)).await.expect("it does not hang").expect("no failure");
}

async fn open(options: &Options, group: Topic) -> Result<Topics, Failure> {
    let topics = Topics::open(options.clone(), Counting).await?;
    topics.join(group, vec![0]).await?;
    Ok(topics)
}

async fn say(topics: &Topics, group: Topic, text: &str) -> Result<(), Failure> {
    let number = topics.send(group, text.as_bytes()).await?;
    topics.confirmed(group, number).await
}

async fn next(messages: &mut Messages) -> Result<String, Failure> {
    let delivery = messages.next().await.expect("the stream is open")?;
    Ok(String::from_utf8_lossy(&delivery.message.content).into_owned())
}

fn code<T>(result: Result<T, impl Into<Failure>>) -> String {
    result.err().expect("a failure").into().code
}

/// The unacknowledged message comes again, and nothing is processed twice.
pub async fn all_three_positions_resume() {
    run(async |options, group| {
        let topics = open(&options, group).await?;
        for text in ["one", "two", "two"] {
            say(&topics, group, text).await?;
        }
        let mut messages = topics.messages(Scope::AllGroups);
        assert_eq!([next(&mut messages).await?, next(&mut messages).await?], ["one", "two"]);
        let positions = topics.positions(group).await?;
        assert_eq!(positions.delivered.number().get(), 1);
        assert_eq!(positions.processed.map(|it| it.sequence_id()), Some(positions.received.sequence_id()));
        let cursor = topics.cursor().await?;
        let events = topics.events();
        drop((topics, messages));
        // The events end, because the last handle closed the topics.
        events.count().await;

        let topics = open(&options, group).await?;
        assert_eq!(topics.positions(group).await?, positions);
        let mut other_device = options.clone();
        other_device.storage = Storage::Memory;
        say(&open(&other_device, group).await?, group, "four").await?;
        let mut messages = topics.messages(Scope::AllGroups);
        for text in ["two", "two", "four"] {
            assert_eq!(next(&mut messages).await?, text);
        }
        assert_eq!(next(&mut topics.replay(Scope::AllGroups, Some(cursor))).await?, "four");
        assert_eq!(topics.read_state(group).await?, Some(vec![4]));
        Ok(())
    })
    .await;
}

/// Both tabs send and read, and one of them consumes.
pub async fn two_tabs_apply_each_envelope_once() {
    run(async |options, group| {
        let tabs = try_join_all([open(&options, group), open(&options, group)]).await?;
        let texts: Vec<_> = (0..12).map(|number| number.to_string()).collect();
        try_join_all(texts.iter().map(|text| tabs[0].send(group, text.as_bytes()))).await?;
        say(&tabs[1], group, "last").await?;
        for tab in &tabs {
            let mut replay = tab.replay(Scope::AllGroups, None);
            for text in texts.iter().map(String::as_str).chain(["last"]) {
                assert_eq!(next(&mut replay).await?, text);
            }
            tab.sync(None, None).await?;
            assert_eq!(tab.read_state(group).await?, Some(vec![13]));
            assert!(until(|| tab.status().summary.is_caught_up()).await);
        }
        let mut first = tabs[0].messages(Scope::AllGroups);
        assert_eq!(next(&mut first).await?, "0");
        assert_eq!(code(next(&mut tabs[1].messages(Scope::AllGroups)).await), "delivery/already-active");
        assert_eq!(next(&mut first).await?, "1");
        drop(first);
        assert_eq!(next(&mut tabs[1].messages(Scope::AllGroups)).await?, "1");
        Ok(())
    })
    .await;
}

/// The token function fails, then gives a refused token, then a valid one. It is not called after that.
pub async fn a_refused_token_is_replaced() {
    run(async |mut options, group| {
        let answers = vec![Ok(served("topics-token").await), Ok("stale".into()), Err("signed out".into())];
        let answers = Rc::new(RefCell::new(answers));
        let remaining = Rc::clone(&answers);
        options.token = Some(Callback::new(move |()| ready(remaining.borrow_mut().pop().expect("a token is cached"))));
        let topics = Topics::open(options, Plaintext).await?;
        let events = topics.events();
        topics.join(group, Vec::new()).await?;
        say(&topics, group, "one").await?;
        say(&topics, group, "two").await?;
        topics.close();
        let is_reported = |event| {
            matches!(event, Event::Failure(it) if it.code == "backend/no-token" && it.meaning.contains("signed out"))
        };
        assert!(events.any(|event| ready(is_reported(event))).await);
        assert!(answers.borrow().is_empty());
        Ok(())
    })
    .await;
}

/// Bad arguments, a missing storage key and a blocked topic.
pub async fn failures_have_the_codes_of_the_package() {
    run(async |options, group| {
        assert_eq!(code(Topics::open(Options::new("no URL", "alice"), Plaintext).await), "misuse/argument");
        let mut encrypted = options.clone();
        encrypted.storage_key = Some([7; 32]);
        let topics = open(&encrypted, group).await?;
        assert_eq!(code(open(&options, group).await), "client/key-not-kept");
        assert_eq!(code(topics.join(Topic::new(TopicKind::Welcome, &[1; 32])?, Vec::new()).await), "misuse/argument");
        assert_eq!(code(topics.confirmed(group, 9).await), "misuse/argument");
        topics.send(group, b"future").await?;
        assert!(until(|| topics.status().summary.blocked == 1).await);
        let synced = topics.sync(None, None).await;
        assert!(matches!(&synced, Err(SyncError::Unfinished(left)) if left[0].topic == group));
        assert_eq!(code(synced), "sync/blocked");
        Ok(())
    })
    .await;
}

/// Whether a row of any topic in the default database has this text.
async fn is_stored_in_clear(text: &str) -> bool {
    let body = "return (async () => {
        const result = (request) => new Promise((resolve) => (request.onsuccess = () => resolve(request.result)));
        const database = await result(indexedDB.open('remuda-rust'));
        const rows = await result(database.transaction('ordered').objectStore('ordered').getAll());
        database.close();
        return rows.some((row) => new TextDecoder().decode(row).includes(text));
    })()";
    let found = Function::new_with_args("text", body).call1(&JsValue::UNDEFINED, &text.into()).expect("a promise");
    JsFuture::from(Promise::from(found)).await.expect("the rows").is_truthy()
}

/// STR-064. Release 0.7.0 stored topics in clear unless it was given a key.
pub async fn clear_topics_open_and_are_encrypted_by_default() {
    run(async |options, group| {
        let Storage::Durable { database, user, .. } = &options.storage else { panic!("the default is durable") };
        let (old, new) = (random_id().to_string(), random_id().to_string());
        let (stable_id, kind) = (random_id(), MessageKind::Application);
        let message = NewMessage { stable_id, kind, group, disappears_at_ms: None, content: old.clone().into() };
        let rows = IdbStore::open_sources(database, Some(user)).await?;
        found(&rows, random_id()).await?;
        import(&rows, &[message]).await?;
        assert!(is_stored_in_clear(&old).await);

        let (first, second) = try_join(open(&options, group), Topics::open(options.clone(), Counting)).await?;
        say(&first, group, &new).await?;
        drop((first, second));
        let topics = open(&options, group).await?;
        let mut messages = topics.replay(Scope::AllGroups, None);
        for text in [old, new] {
            assert_eq!(next(&mut messages).await?, text);
            assert!(!is_stored_in_clear(&text).await);
        }
        Ok(())
    })
    .await;
}

/// STR-103, with readers that started before the deadline.
pub async fn an_expired_message_is_skipped_and_deleted() {
    run(async |options, group| {
        let topics = open(&options, group).await?;
        let deadline_ms = now_ms() + 1_000;
        let history = [("one", None), ("secret", Some(deadline_ms)), ("two", None)].map(|(text, disappears_at_ms)| {
            let kind = MessageKind::Application;
            NewMessage { stable_id: random_id(), kind, group, disappears_at_ms, content: text.into() }
        });
        topics.import_messages(&history).await?;
        let mut readers = [topics.messages(Scope::AllGroups), topics.replay(Scope::AllGroups, None)];
        for text in ["one", "two"] {
            for reader in &mut readers {
                assert_eq!(next(reader).await?, text);
            }
            sleep_until(deadline_ms).await;
        }
        while topics.usage().await?.items > 2 {
            sleep(50).await;
        }
        assert_eq!(topics.import_messages(&history).await?, 0);
        Ok(())
    })
    .await;
}
