//! The figures of the service, and their metrics.

use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;

use crate::admission::by_reason;

/// The state of the service. The counters start at zero when it is opened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// False while the storage fails.
    pub is_up: bool,
    /// Stored envelopes.
    pub envelopes: u64,
    /// The use of the storage limit.
    pub used_bytes: u64,
    /// The storage limit.
    pub limit_bytes: u64,
    /// Open subscriptions.
    pub subscriptions: u64,
    /// Calls that passed the token check and the rate limits.
    pub requests: u64,
    /// Envelopes that were stored.
    pub published: u64,
    /// Refused calls, by reason.
    pub refusals: Vec<(&'static str, u64)>,
}

impl Report {
    /// Adds the figures to a scrape, under the prefix `topics`.
    pub fn register(&self, metrics: &mut Registry) {
        let metrics = metrics.sub_registry_with_prefix("topics");
        for (name, help, value) in [
            ("up", "1 unless the storage of the topics fails", self.is_up.into()),
            ("envelopes", "Stored envelopes", self.envelopes),
            ("used_bytes", "The use of --topics-max-bytes", self.used_bytes),
            ("limit_bytes", "The value of --topics-max-bytes", self.limit_bytes),
            ("subscriptions", "Open subscriptions", self.subscriptions),
        ] {
            metrics.register(name, help, ConstGauge::new(value));
        }
        metrics.register("requests", "Calls with a valid token, within the rates", ConstCounter::new(self.requests));
        metrics.register("published", "Envelopes that were stored", ConstCounter::new(self.published));
        metrics.register("refusals", "Refused calls", by_reason(&self.refusals));
    }
}
