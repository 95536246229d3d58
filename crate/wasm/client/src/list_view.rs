//! Tells the page how a list has changed. `pkg/src/cbqs/list-types.ts` has the type `View`.

use std::rc::Rc;

use js_sys::{Array, Uint32Array};
use remuda::lists::list::Record;
use remuda::lists::{Conversation, Shown};
use remuda::messages::Reaction;
use wasm_bindgen::JsValue;

use crate::list_host::{Handle, WorkerHost};
use crate::object::{number, Builder, ToJs};

type List = Conversation<WorkerHost>;
type Flag = (&'static str, fn(&List) -> bool);

const FLAGS: [Flag; 8] = [
    ("isCaughtUp", List::is_caught_up),
    ("isComplete", List::is_complete),
    ("hasEarlier", List::has_earlier),
    ("hasLater", List::has_later),
    ("hasReadStored", List::has_read_stored),
    ("isNew", |list| list.has_read_stored() && !list.messages.was_stored.get()),
    ("isRestored", |list| list.messages.is_restored() && list.is_stored() && list.has_read_stored()),
    ("hasDropped", |list| list.messages.has_dropped.get()),
];

#[derive(PartialEq)]
struct Row {
    handle: u32,
    /// Few messages have any.
    extras: Option<Box<Extras>>,
}

#[derive(Default, PartialEq)]
struct Extras {
    twins: u32,
    edit: Option<u32>,
    open: Option<u32>,
    hidden: Option<Rc<Record>>,
    reactions: Vec<Reaction>,
}

impl Row {
    fn of(Shown { line, edit, reactions, open }: Shown<'_, Handle>) -> Self {
        let handle = line.data.id;
        let open = open.map(|it| it.data.id).filter(|other| *other != handle);
        let extras =
            Extras { twins: line.twins, edit: edit.map(|it| it.data.id), open, hidden: line.hidden.clone(), reactions };
        Self { handle, extras: (extras != Extras::default()).then(|| Box::new(extras)) }
    }
}

/// The list as the page has it.
#[derive(Default, PartialEq)]
pub struct View {
    rows: Vec<Row>,
    skipped: Vec<u32>,
    unreadable: Vec<u32>,
    flags: Vec<bool>,
    restart_mark: Option<String>,
}

impl View {
    fn of(list: &List) -> Self {
        let mut view = Self { restart_mark: list.messages.restart_mark(), ..Self::default() };
        list.show(&mut |shown| view.rows.push(Row::of(shown)));
        list.show_skipped(&mut |skipped| view.skipped.push(skipped.data.id));
        list.show_unreadable(&mut |data| view.unreadable.push(data.id));
        view.flags.extend(FLAGS.iter().map(|(_, get)| get(list)));
        view
    }

    /// Becomes the present view, and returns the difference. Null if there is none.
    pub fn update(&mut self, list: &List, host: &WorkerHost) -> JsValue {
        let former = std::mem::replace(self, Self::of(list));
        let (erased, has_orphans) = (host.ledger.erased.take(), list.has_new_orphans());
        if former == *self && erased.is_empty() && !has_orphans {
            return JsValue::NULL;
        }
        // A list mostly grows at its end, and one with a limit also loses its start.
        let first = self.rows.first().map(|row| row.handle);
        let dropped = former.rows.iter().position(|row| Some(row.handle) == first).unwrap_or(0);
        let kept = former.rows[dropped..].iter().zip(&self.rows).take_while(|(old, new)| old == new).count();
        let added = &self.rows[kept..];
        let (extras, erasures) = (Array::new(), Array::new());
        for (handle, own) in added.iter().filter_map(|row| Some((row.handle, row.extras.as_ref()?))) {
            extras.push(&extras_object(handle, own, host));
        }
        for (handle, at_ms) in erased {
            erasures.push(&Array::of2(&number(handle), &at_ms.to_js()));
        }
        let changed = |old: &[u32], new: &[u32]| (old != new).then(|| handles(new));
        let view = Builder::new()
            .with_value("dropped", &number(dropped))
            .with_value("kept", &number(kept))
            .with_value("added", &handles(&added.iter().map(|row| row.handle).collect::<Vec<_>>()))
            .with_value("extras", &extras)
            .with("skipped", &changed(&former.skipped, &self.skipped))
            .with("unreadable", &changed(&former.unreadable, &self.unreadable))
            .with_value("erased", &erasures)
            .with_value("released", &handles(&host.ledger.released.take()))
            .with("restartMark", &self.restart_mark)
            .with("hasOrphans", &has_orphans);
        FLAGS.iter().zip(&self.flags).fold(view, |view, ((name, _), is_set)| view.with(name, is_set)).build()
    }
}

fn handles(ids: &[u32]) -> JsValue {
    Uint32Array::from(ids).into()
}

fn extras_object(handle: u32, extras: &Extras, host: &WorkerHost) -> JsValue {
    let reactions = Array::new();
    for Reaction { reaction, users, .. } in &extras.reactions {
        let users: Array = users.iter().map(ToJs::to_js).collect();
        reactions.push(&Builder::new().with("reaction", reaction).with_value("users", &users).build());
    }
    Builder::new()
        .with_value("handle", &number(handle))
        .with_value("twins", &number(extras.twins))
        .with("edit", &extras.edit.map(number))
        .with("open", &extras.open.map(number))
        .with("hidden", &extras.hidden.as_ref().and_then(|record| record.position(&host.lineage)))
        .with_value("reactions", &reactions)
        .build()
}
