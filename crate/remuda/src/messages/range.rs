//! The part of a lane that a list shows. A position is unsigned, so the list reads the lane until it meets one.

use super::list::End;
use super::position::is_through;

#[derive(Clone, Debug, Default)]
pub struct Range {
    pub after: Option<String>,
    pub through: Option<String>,
    /// Whether the list has met the record at `after`, or an earlier one.
    has_start: bool,
    /// Whether it has met the record at `through`, or a later one.
    has_end: bool,
}

/// The meaning of one item for a list.
pub struct Fit {
    pub is_within: bool,
    /// Whether everything that the list has read so far lies outside the range.
    pub is_first: bool,
}

impl Range {
    /// Both are positions of records, in today's form.
    pub fn new(after: Option<String>, through: Option<String>) -> Self {
        Self { after, through, ..Self::default() }
    }

    pub const fn has_start(&self) -> bool {
        self.has_start
    }

    /// Takes each item in the order of reading. An item that is no record has no position.
    pub fn fit(&mut self, position: Option<&str>, end: End) -> Fit {
        let (after, through) = (position.zip(self.after.as_deref()), position.zip(self.through.as_deref()));
        let is_before = after.is_some_and(|(own, after)| is_through(own, after));
        let is_end = through.is_some_and(|(own, through)| is_through(through, own));
        let is_beyond = is_end && through.is_some_and(|(own, through)| !is_through(own, through));
        let (is_past, is_first) = match end {
            End::Oldest => (self.has_start, is_end),
            End::Newest => (self.has_end, is_before),
        };
        self.has_start |= is_before;
        self.has_end |= is_end;
        Fit { is_within: !(is_past || is_before || is_beyond), is_first }
    }
}
