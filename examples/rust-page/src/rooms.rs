//! The inbox of all rooms, and the chat of the open one.

use leptos::prelude::*;
use remuda::messages::{Inbox, InboxRow};
use remuda::Remuda;

use crate::chat::{Chat, Post};
use crate::Alert;

pub const ROOMS: [&str; 3] = ["chat", "ideas", "support"];

#[component]
pub fn Rooms(remuda: Remuda, inbox: Inbox<Post>, alert: Alert) -> impl IntoView {
    let (rows, set_rows) = signal_local(inbox.rows());
    let following = inbox.clone();
    alert.spawn(async move {
        loop {
            following.changed().await?;
            set_rows.set(following.rows());
        }
    });

    let open = RwSignal::new(ROOMS[0].to_owned());
    let session = StoredValue::new_local((remuda.clone(), inbox));
    let opened = LocalResource::new(move || {
        let (remuda, lane) = (remuda.clone(), open.get());
        async move {
            let messages = remuda.messages(&lane).last(50).await;
            messages.map(|messages| (lane, messages)).map_err(|failure| alert.0.set(Some(failure))).ok()
        }
    });
    let chat = move || {
        let (lane, messages) = opened.get()??;
        let (remuda, inbox) = session.get_value();
        Some(view! { <Chat remuda inbox lane messages alert /> })
    };
    let row = move |row| view! { <Room row open /> };
    view! {
        <nav aria-label="Inbox">{move || rows.get().into_iter().map(row).collect_view()}</nav>
        {chat}
    }
}

#[component]
fn Room(row: InboxRow<Post>, open: RwSignal<String>) -> impl IntoView {
    let InboxRow { lane, last, unread, .. } = row;
    let preview = last.map_or_else(|| "No messages".to_owned(), |entry| entry.data.text);
    let badge = (unread > 0).then(|| view! { <mark>{unread} " unread"</mark> });
    let name = StoredValue::new(lane.clone());
    let is_open = move || open.get() == name.get_value();
    view! {
        <button aria-current=move || is_open().to_string() disabled=is_open on:click=move |_| open.set(name.get_value())>
            <b>{lane}</b> " " <small>{preview}</small> " " {badge}
        </button>
    }
}
