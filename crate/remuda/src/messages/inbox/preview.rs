//! The last message of a lane, with its edits and reactions. It is read from the items that the lane's lists share.

use remuda_wire::companion::companion_of;
use remuda_wire::range::StreamPoint;
use remuda_wire::Bytes32;
use serde::de::DeserializeOwned;

use crate::messages::change::{Change, Changes};
use crate::messages::conversation::{EARLIER_CHANGES, LATEST_CHANGES};
use crate::messages::follow::{Follower, Origin};
use crate::messages::poll::LaneState;
use crate::messages::Entry;
use crate::{Failure, Remuda};

pub struct Preview<T> {
    pub last: Option<Entry<T>>,
    /// False if the device lacks records, keys or certificates that the preview needs.
    pub is_complete: bool,
}

pub async fn read<T: DeserializeOwned>(
    remuda: &Remuda,
    lane_id: Bytes32,
    state: &LaneState,
    origin: Origin,
) -> Result<Preview<T>, Failure> {
    if state.end == StreamPoint::START {
        return Ok(Preview { last: None, is_complete: true });
    }
    let messages = Follower::<T>::glance(remuda, lane_id, 1, origin)?;
    let mut is_complete = messages.read_back(origin, state.end, 1, |list| list.count() == 0).await?;
    let mut last = messages.list.borrow_mut().take_last();
    // A change follows its message.
    let has_changes = |it: &&mut Entry<T>| it.place().is_some_and(|place| state.companion_end > place);
    if let Some(entry) = last.as_mut().filter(has_changes) {
        let companion = Follower::<Change>::glance(remuda, companion_of(&lane_id), LATEST_CHANGES, origin)?;
        let place = entry.place();
        let lacks = |first: Option<StreamPoint>| first.is_none() || first > place;
        is_complete &=
            companion.read_back(origin, state.companion_end, EARLIER_CHANGES, |it| lacks(it.first_place)).await?;
        Changes::new(companion.list.borrow().entries()).apply(entry);
    }
    Ok(Preview { last, is_complete })
}
