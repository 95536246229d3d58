//! `topics.redb`, whose layout is that of release 0.2.0.

use prost::Message;
use redb::{Database, TableDefinition};
use remuda_dev_provider::backend::settings::BackendSettings;
use remuda_dev_provider::backend::Backend;
use remuda_provider::topics::entry::Entry;
use remuda_streaming::proto::{self, message_hash, ServerEnvelope};
use tokio::sync::watch;

use super::reader::{group, message};
use crate::common::fresh_directory;

#[tokio::test]
async fn a_released_file_opens_whole_and_takes_more() {
    let folder = fresh_directory("topics-journal");
    std::fs::create_dir_all(&*folder).expect("a folder");
    let topic = Some(proto::Topic { topic: group(1).as_bytes().to_vec().into() });
    // The release stored a repeated envelope twice.
    let released = [(3, "twice".to_owned()), (4, "twice".to_owned()), (7, "large".repeat(50_000))].map(|(id, text)| {
        let meta = proto::EnvelopeMeta {
            cursor: Some(proto::Cursor { sequence_id: id }),
            server_ns: 1,
            message_hash: Some(proto::MessageHash { hash: Some(message_hash::Hash::Sha256(vec![9; 32].into())) }),
            topic: topic.clone(),
            ..Default::default()
        };
        (id, ServerEnvelope { meta: Some(meta), envelope: Some(message(1, &text)) })
    });
    {
        let database = Database::create(folder.join("topics.redb")).expect("a file");
        let transaction = database.begin_write().expect("a transaction");
        let mut table = transaction.open_table(TableDefinition::<u64, &[u8]>::new("envelopes")).expect("a table");
        for (id, row) in &released {
            table.insert(id, row.encode_to_vec().as_slice()).expect("a row");
        }
        drop(table);
        transaction.commit().expect("a commit");
    }

    let (_stop, closing) = watch::channel(false);
    let mut expected: Vec<_> = released.into_iter().map(|(_, row)| row).collect();
    for text in ["after the upgrade", "after a restart"] {
        let backend = Backend::open(BackendSettings::default(), Some(&folder), &closing).expect("a backend");
        let queries = vec![proto::TopicQuery { topic: topic.clone(), cursor: None }];
        let page = backend.primary.query(proto::QueryRequest { queries, limit: 0 }).await.expect("a page");
        assert_eq!(page.envelopes, expected);
        let entry = Entry::new(message(1, text)).expect("an envelope");
        let meta = backend.primary.log().append(&[entry]).expect("stored").pop();
        expected.push(ServerEnvelope { meta, envelope: Some(message(1, text)) });
    }
}
