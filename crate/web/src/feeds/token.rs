//! The application's bearer token for a feed or a broker.

use crate::Callback;

/// Returns the value of `authorization`, or `None` if the application's function failed.
/// The argument is a token that must be replaced. Without one, a cached token may be returned.
pub type TokenSource = Callback<Option<String>, Option<String>>;
