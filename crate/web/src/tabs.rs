//! Messages between the tabs of an origin, and the events of a page's life.

use std::rc::Rc;

use js_sys::{Array, Reflect, Uint8Array};
use wasm_bindgen::{JsCast, JsValue};

use crate::event::Listener;
use crate::script::{call, global, global_function, member};

/// A `BroadcastChannel` for bytes. It also reaches the other channels of this page.
pub struct Channel {
    channel: JsValue,
    _listener: Listener,
}

impl Channel {
    /// Calls `receive` with each message. `None` where the platform has no such channels.
    pub fn open(name: &str, receive: impl Fn(&[u8]) + 'static) -> Option<Self> {
        let constructor = global_function("BroadcastChannel")?;
        let channel: JsValue = Reflect::construct(&constructor, &Array::of1(&name.into())).ok()?;
        let listener = Listener::new(channel.unchecked_ref(), "message", move |event| {
            if let Ok(bytes) = member(&event, "data").dyn_into::<Uint8Array>() {
                receive(&bytes.to_vec());
            }
        });
        Some(Self { channel, _listener: listener })
    }

    /// Sends a message to every other channel of this name.
    pub fn post(&self, message: &[u8]) {
        // It throws only on a closed channel, and only dropping closes this one.
        drop(call(&self.channel, "postMessage", &Array::of1(&Uint8Array::from(message))));
    }
}

impl Drop for Channel {
    fn drop(&mut self) {
        // It never throws.
        drop(call(&self.channel, "close", &Array::new()));
    }
}

/// A change of a page's circumstances. A worker has only [`Self::Online`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PageEvent {
    /// The network is back.
    Online,
    /// The page is visible again. A device that has slept sends no other event.
    Visible,
    /// The page is frozen or left, and may never run again.
    Suspended,
    /// The page runs again.
    Resumed,
}

/// Listens to the page until it is dropped.
pub struct PageWatch {
    _listeners: Vec<Listener>,
}

impl PageWatch {
    /// Calls `receive` with each later event.
    pub fn new(receive: impl Fn(PageEvent) + 'static) -> Self {
        let receive = Rc::new(receive);
        let (page, document) = (JsValue::from(js_sys::global()), global("document"));
        let sources = [
            (&page, "online", PageEvent::Online),
            (&page, "pagehide", PageEvent::Suspended),
            (&page, "pageshow", PageEvent::Resumed),
            (&document, "freeze", PageEvent::Suspended),
            (&document, "resume", PageEvent::Resumed),
            (&document, "visibilitychange", PageEvent::Visible),
        ];
        let listen = |(target, name, event): (&JsValue, _, _)| {
            let receive = Rc::clone(&receive);
            Listener::new(target.unchecked_ref(), name, move |_| {
                if event != PageEvent::Visible || member(&global("document"), "hidden").is_falsy() {
                    receive(event);
                }
            })
        };
        Self { _listeners: sources.into_iter().filter(|(target, ..)| target.is_object()).map(listen).collect() }
    }
}
