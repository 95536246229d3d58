//! A chat in Leptos. It starts offline, and works in any number of tabs.

mod chat;
mod proofs;
mod rooms;

use std::future::Future;

use futures_util::StreamExt;
use leptos::prelude::*;
use leptos::task::spawn_local;
use remuda::{Connection, ErrorKind, Event, Failure, Remuda};
use wasm_bindgen::prelude::wasm_bindgen;

use crate::rooms::{Rooms, ROOMS};

/// The latest failure. The page shows it in one place.
#[derive(Clone, Copy)]
struct Alert(RwSignal<Option<Failure>>);

impl Alert {
    /// Runs a task, and shows its failure.
    fn spawn(self, task: impl Future<Output = Result<(), Failure>> + 'static) {
        spawn_local(async move {
            if let Err(failure) = task.await {
                self.0.set(Some(failure));
            }
        });
    }
}

#[wasm_bindgen(start)]
fn start() {
    mount_to_body(App);
}

#[component]
fn App() -> impl IntoView {
    let alert = Alert(RwSignal::new(None));
    let session = RwSignal::new_local(None);
    alert.spawn(async move {
        let remuda = remuda::connect("/access").await?;
        let inbox = remuda.inbox(&ROOMS).await?;
        session.set(Some((remuda, inbox)));
        Ok(())
    });
    let needs_sign_in = Memo::new(move |_| {
        let kind = alert.0.get().filter(|it| !it.is_forbidden()).map(|it| it.kind());
        matches!(kind, Some(ErrorKind::SignedOut | ErrorKind::AccessDenied))
    });
    let problem = move || {
        alert.0.get().map(|failure| {
            view! { <p role="alert">{failure.meaning} " " <button on:click=move |_| alert.0.set(None)>"Hide"</button></p> }
        })
    };
    let chat = move || {
        session.get().map(|(remuda, inbox)| {
            view! { <Header remuda=remuda.clone() alert /> <Rooms remuda inbox alert /> }
        })
    };
    view! { <Show when=move || !needs_sign_in.get() fallback=SignIn>{problem} {chat}</Show> }
}

#[component]
fn SignIn() -> impl IntoView {
    view! {
        <form action="/sign-in" method="post">
            <input name="user" aria-label="Name" placeholder="Name" required />
            <button>"Sign in"</button>
        </form>
    }
}

/// The user, the status and the sign-out.
#[component]
fn Header(remuda: Remuda, alert: Alert) -> impl IntoView {
    let (status, set_status) = signal(remuda.status());
    let mut events = remuda.events();
    spawn_local(async move {
        while let Some(event) = events.next().await {
            match event {
                Event::Status(status) => set_status.set(status),
                // The status shows an outage, and the client recovers from it.
                Event::Failure(failure) if failure.kind() != ErrorKind::Offline => alert.0.set(Some(failure)),
                _ => {}
            }
        }
    });
    let connection = move || match status.get().connection {
        Connection::Open => "online",
        Connection::Offline => "offline",
        Connection::Closed => "stopped: reload the page",
        _ => "connecting",
    };
    let user = remuda.user();
    let sign_out = move |_| alert.spawn(sign_out(remuda.clone()));
    view! {
        <header>
            <b>{user}</b>
            <span role="status">{connection}</span>
            <button on:click=sign_out>"Sign out"</button>
        </header>
    }
}

/// Deletes the user's messages and keys from this browser, and then ends the server's session.
async fn sign_out(remuda: Remuda) -> Result<(), Failure> {
    let unsent = remuda.count_unsent().await?;
    if unsent == 0 || window().confirm_with_message(&format!("Discard unsent messages ({unsent})?")) == Ok(true) {
        remuda.sign_out().await?;
        location().set_href("/sign-out").expect("a page can navigate to its own origin");
    }
    Ok(())
}
