//! Shows each message of a topic once. Each page load sends one message.

use futures_util::TryStreamExt;
use remuda::topics::{Options, Plaintext, Scope, Topic, TopicKind, Topics};
use remuda::Callback;

use crate::{server, show, Result};

pub async fn run(user: &str) -> Result<()> {
    let mut options = Options::new(server::text("/provider").await?, user);
    let token = |()| async { server::text("/topics-token").await.map_err(|error| error.to_string()) };
    options.token = Some(Callback::new(token));
    let topics = Topics::open(options, Plaintext).await?;
    let group = Topic::new(TopicKind::Group, b"remuda greetings")?;
    topics.join(group, Vec::new()).await?;

    let delivered = topics.positions(group).await?.delivered.number().get();
    show("topic", &format!("Messages shown before this page load: {delivered}"));
    topics.send(group, b"Hello from Rust").await?;
    // Asking for the next message stores the position of the last one.
    let mut messages = topics.messages(Scope::AllGroups);
    while let Some(delivery) = messages.try_next().await? {
        show("topic", &format!("New: {}", String::from_utf8_lossy(&delivery.message.content)));
    }
    Ok(())
}
