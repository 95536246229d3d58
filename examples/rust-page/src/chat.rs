//! The list of messages, and the form that adds one.

use futures_util::future::abortable;
use leptos::ev::SubmitEvent;
use leptos::html::Div;
use leptos::prelude::*;
use remuda::messages::{Entry, Inbox, Messages, State};
use remuda::Remuda;
use serde::{Deserialize, Serialize};

use crate::proofs::Proofs;
use crate::Alert;

#[derive(Clone, Deserialize, Serialize)]
pub struct Post {
    pub text: String,
}

#[component]
pub fn Chat(remuda: Remuda, inbox: Inbox<Post>, lane: String, messages: Messages<Post>, alert: Alert) -> impl IntoView {
    let (entries, set_entries) = signal_local(messages.list());
    let has_earlier = RwSignal::new(messages.has_earlier());
    let messages = StoredValue::new_local(messages);
    let (chat, lane_id) = (messages.get_value(), remuda.lane(&lane));
    let (follow, following) = abortable(async move {
        loop {
            if let Some(position) = chat.list().into_iter().rev().find_map(|entry| entry.position) {
                inbox.mark_read(&lane, Some(&position)).await?;
            }
            chat.changed().await?;
            set_entries.set(chat.list());
            has_earlier.set(chat.has_earlier());
        }
    });
    alert.spawn(async move { follow.await.unwrap_or(Ok(())) });
    on_cleanup(move || following.abort());

    let load_earlier = move |_| alert.spawn(async move { messages.get_value().load_earlier(50).await.map(drop) });

    let draft = RwSignal::new(String::new());
    let receipt = RwSignal::new(None);
    let history = NodeRef::<Div>::new();
    let send = move |event: SubmitEvent| {
        event.prevent_default();
        history.get().inspect(|it| it.set_scroll_top(it.scroll_height()));
        let post = Post { text: draft.try_update(std::mem::take).unwrap_or_default() };
        alert.spawn(async move {
            // After an error the message is not stored, so the user gets it back.
            let sent = messages.get_value().append(&post).await.inspect_err(|_| draft.set(post.text))?;
            // The list shows a message that fails later.
            receipt.set(sent.durable().await.ok());
            Ok(())
        });
    };

    let row = move |entry| view! { <Row entry messages alert /> };
    view! {
        <div class="history" node_ref=history>
            <ul aria-label="Messages">{move || entries.get().into_iter().map(row).collect_view()}</ul>
            <button on:click=load_earlier hidden=move || !has_earlier.get()>"Earlier messages"</button>
        </div>
        <form on:submit=send>
            <input aria-label="Message" placeholder="Message" required bind:value=draft />
            <button>"Send"</button>
        </form>
        <Proofs remuda lane=lane_id receipt alert />
    }
}

#[component]
fn Row(entry: Entry<Post>, messages: StoredValue<Messages<Post>, LocalStorage>, alert: Alert) -> impl IntoView {
    let Entry { author, data, state, .. } = entry.clone();
    let dismiss = move |_| {
        let entry = entry.clone();
        alert.spawn(async move { messages.get_value().dismiss(&entry).await });
    };
    let note = match state {
        State::Confirmed => ().into_any(),
        State::Unsent => view! { <small>"Not sent yet"</small> }.into_any(),
        State::Failed(failure) => {
            view! { <small>"Failed: " {failure.meaning} " " <button on:click=dismiss>"Dismiss"</button></small> }
                .into_any()
        }
    };
    view! { <li><b>{author}</b> " " {data.text} {note}</li> }
}
