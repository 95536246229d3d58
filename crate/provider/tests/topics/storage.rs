use remuda_provider::topics::settings::TopicLimits;
use remuda_provider::topics::ENGINE;
use remuda_store::conformance::{FaultyVolume, Harness};
use remuda_store::{Read, Scan};
use remuda_streaming::GrpcCode;
use tokio::time::{sleep, Duration};

use super::backend::{envelope, group_message, ids, text, token, Backend, COMMIT};

#[tokio::test(start_paused = true)]
async fn accepted_envelopes_survive_a_power_loss_and_a_repeated_one_is_stored_once() {
    let mut backend = Backend::new(TopicLimits::DEFAULT);
    let sent = [text(1, "small"), text(1, &"large".repeat(200_000)), text(1, "last")];
    let stored = backend.publish(sent.clone()).await.unwrap();
    backend.crash_and_open(backend.volume.clone());

    assert_eq!(backend.publish([sent[1].clone(), sent[0].clone()]).await.unwrap(), [stored[1], stored[0]]);
    let rows = backend.query(1).await.unwrap();
    assert_eq!((ids(&rows), backend.head(1).await), (stored.clone(), Some(stored[2])));
    assert!(rows.iter().map(|row| row.envelope.as_ref().unwrap()).eq(&sent));
    assert_eq!(backend.topics.report().envelopes, 3);
}

#[tokio::test(start_paused = true)]
async fn a_failed_commit_is_retryable_and_shown_to_no_reader() {
    let backend = Backend::new(TopicLimits::DEFAULT);
    let mut subscription = backend.subscribe(1).await.unwrap();
    backend.volume.fail_after(Some(0));
    assert_eq!(backend.publish([text(1, "lost")]).await.unwrap_err().code(), GrpcCode::Unavailable);
    assert_eq!((backend.head(1).await, backend.topics.report().is_up), (None, false));

    backend.volume.fail_after(None);
    sleep(Duration::from_secs(6)).await;
    assert!(backend.topics.report().is_up);
    let stored = backend.publish([text(1, "kept")]).await.unwrap();
    assert_eq!((subscription.rows().await, ids(&backend.query(1).await.unwrap())), (stored.clone(), stored));
}

#[tokio::test(start_paused = true)]
async fn the_stop_signal_ends_subscriptions_and_refuses_calls() {
    let backend = Backend::new(TopicLimits::DEFAULT);
    let mut subscription = backend.subscribe(1).await.unwrap();
    backend.stop.send_replace(true);
    assert_eq!(subscription.next().await.unwrap_err().code(), GrpcCode::Unavailable);
    assert_eq!(backend.subscribe(1).await.unwrap_err().code(), GrpcCode::Unavailable);
    assert_eq!(backend.publish([text(1, "late")]).await.unwrap_err().code(), GrpcCode::Unavailable);
}

#[tokio::test(start_paused = true)]
async fn a_restored_backup_reuses_no_sequence_id() {
    let (mut backend, backup) = (Backend::new(TopicLimits::DEFAULT), FaultyVolume::default());
    let kept = backend.publish([text(1, "kept")]).await.unwrap()[0];
    backend.store.copy_to(&*backup.connect().create(ENGINE).unwrap()).unwrap();
    let lost = backend.publish([text(1, "lost"), text(1, "lost too")]).await.unwrap()[1];
    sleep(Duration::from_millis(1)).await;
    backend.crash_and_open(backup);

    let new = backend.publish([text(1, "new")]).await.unwrap()[0];
    assert!(new > lost);
    assert_eq!(ids(&backend.query(1).await.unwrap()), [kept, new]);
}

#[tokio::test(start_paused = true)]
async fn messages_expire_before_commits_and_leave_no_rows() {
    let limits = TopicLimits { retention_ms: 10_000, key_retention_ms: Some(60_000), ..TopicLimits::DEFAULT };
    let mut backend = Backend::new(limits);
    let commit = backend.publish([envelope(group_message(&[1; 16], COMMIT, b""))]).await.unwrap();
    let mut messages: Vec<_> = (0..300).map(|index| text(1, &index.to_string())).collect();
    messages.push(text(2, &"large".repeat(20_000)));
    backend.publish(messages).await.unwrap();
    let meta = backend.query(2).await.unwrap().remove(0).meta.unwrap();
    assert_eq!(meta.expiry_ns - meta.server_ns, 10_000_000_000);
    sleep(Duration::from_secs(9)).await;
    assert_eq!(backend.topics.report().envelopes, 302);

    sleep(Duration::from_secs(7)).await;
    for _ in 0..2 {
        assert_eq!(ids(&backend.query(1).await.unwrap()), commit);
        assert_eq!((backend.head(1).await, backend.head(2).await), (Some(commit[0]), None));
        backend.crash_and_open(backend.volume.clone());
    }
    sleep(Duration::from_secs(50)).await;
    let rows = backend.store.scan(&Scan { keys: vec![]..vec![0xff], reverse: false, limit: 9 }).unwrap();
    assert_eq!((rows.len(), backend.topics.report().used_bytes), (1, 0), "only the totals remain");
}

#[tokio::test(start_paused = true)]
async fn a_full_store_refuses_a_whole_publish_until_envelopes_expire() {
    let backend = Backend::new(TopicLimits { retention_ms: 10_000, max_bytes: 6_000, ..TopicLimits::DEFAULT });
    let first = [text(1, &"a".repeat(1_500))];
    let stored = backend.publish(first.clone()).await.unwrap();
    let more = [text(1, "fits"), text(1, &"b".repeat(1_500))];
    let refusal = backend.publish(more.clone()).await.unwrap_err();
    assert!(refusal.is_retryable() && refusal.details.reason.as_deref() == Some("STORAGE_FULL"), "{refusal:?}");
    assert_eq!(ids(&backend.query(1).await.unwrap()), stored);
    assert_eq!(backend.publish(first).await.unwrap(), stored, "a retry of a stored envelope needs no space");

    sleep(Duration::from_millis(refusal.details.retry_after_ms.unwrap())).await;
    assert_eq!(backend.publish(more).await.unwrap().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_user_who_fills_their_share_leaves_room_for_others_also_after_a_restart() {
    let mut backend = Backend::new(TopicLimits { max_bytes: 40_000, ..TopicLimits::DEFAULT });
    let message = |index: u32| [text(1, &format!("{index:500}"))];
    let mut index = 0;
    while backend.publish(message(index)).await.is_ok() {
        index += 1;
    }
    assert!((19_000..=20_000).contains(&backend.topics.report().used_bytes));
    backend.crash_and_open(backend.volume.clone());
    assert_eq!(backend.publish(message(index)).await.unwrap_err().details.reason.as_deref(), Some("STORAGE_FULL"));
    backend.authorization = Some(token("bob", 60));
    backend.publish(message(index)).await.unwrap();
}
