//! The names of lanes and groups. A name is composed (NFC) before it is hashed, so equal texts name one lane.

use js_sys::JsString;
use remuda_registry::name_digest;
use remuda_wire::preimage::lane_id;
use remuda_wire::{Bytes32, Canonical};

use crate::{Client, Command};

/// In UTF-16 code units, as JavaScript counts.
const MAX_NAME_LENGTH: usize = 256;
/// A text of this many hexadecimal digits is an id, or a damaged one.
const MIN_ID_DIGITS: usize = 48;

/// The id of the group with this name, which is also the nonce of the lane with it. `None` if the text is no name.
pub fn digest_of_name(text: &str) -> Option<Bytes32> {
    if !is_name(text) {
        return None;
    }
    if text.is_ascii() {
        return Some(name_digest(text));
    }
    Some(name_digest(&String::from(JsString::from(text).normalize("NFC"))))
}

fn is_name(text: &str) -> bool {
    // JavaScript's white space has the byte order mark, and lacks the next-line control.
    let digits = unprefixed(text.trim_matches(|it: char| it == '\u{feff}' || (it.is_whitespace() && it != '\u{85}')));
    let is_like_id = digits.len() >= MIN_ID_DIGITS && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    (1..=MAX_NAME_LENGTH).contains(&text.encode_utf16().count()) && !is_like_id
}

/// The id that 64 hexadecimal digits spell.
pub fn parse_id(text: &str) -> Option<Bytes32> {
    Bytes32::from_bytes(&hex::decode(unprefixed(text)).ok()?).ok()
}

fn unprefixed(text: &str) -> &str {
    text.strip_prefix("0x").or_else(|| text.strip_prefix("0X")).unwrap_or(text)
}

impl Client {
    /// The id of the lane with this name, or the id that 64 hexadecimal digits spell.
    /// The first append that finds a named lane missing creates it.
    pub fn lane(&self, name: &str) -> Bytes32 {
        // Release 0.7.0 hashed every text as it was.
        let former_nonce = name_digest(name);
        let former = lane_id(&self.stream_id, &former_nonce);
        let Some(lane) = self.named_lane(name).or_else(|| parse_id(name)) else { return self.lane_of(former_nonce) };
        if lane != former {
            self.lane_of(former_nonce);
            self.former_lanes.borrow_mut().insert(former, lane);
        }
        lane
    }

    /// As [`Self::lane`]. `None` if the text is no name.
    #[doc(hidden)]
    pub fn named_lane(&self, text: &str) -> Option<Bytes32> {
        digest_of_name(text).map(|nonce| self.lane_of(nonce))
    }

    /// These lanes, and those that release 0.7.0 derived from their names if the grant covers them.
    pub(crate) fn with_former_lanes(&self, lanes: &[Bytes32]) -> Vec<Bytes32> {
        let formers = self.former_lanes.borrow();
        let is_wanted = |(former, lane): &(&Bytes32, &Bytes32)| {
            lanes.contains(lane) && !lanes.contains(former) && self.credentials.grant.lane_scope.contains(former)
        };
        lanes.iter().chain(formers.iter().filter(is_wanted).map(|(former, _)| former)).copied().collect()
    }

    fn lane_of(&self, nonce: Bytes32) -> Bytes32 {
        #[cfg(feature = "access")]
        #[cfg(feature = "access")]
        self.named_lanes.borrow_mut().insert(nonce);
        self.commands.send(Command::CreateOnDemand(nonce));
        lane_id(&self.stream_id, &nonce)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_1_to_256_code_units() {
        assert!(is_name("a") && is_name(&"é".repeat(256)) && is_name(&"😀".repeat(128)));
        assert!(!is_name("") && !is_name(&"z".repeat(257)) && !is_name(&"😀".repeat(129)));
    }

    #[test]
    fn an_id_is_no_name_even_if_it_is_damaged() {
        let id = "Ab".repeat(32);
        assert!(is_name(&id[..47]) && is_name(&format!("room-{id}")));
        for text in [id.clone(), format!("0x{id}"), id[..48].to_owned(), format!("\u{feff}{id}\n")] {
            assert!(!is_name(&text), "{text}");
        }
        assert_eq!(parse_id(&format!("0x{id}")), Some(Bytes32([0xab; 32])));
        assert_eq!(parse_id(&id[..62]), None);
    }
}
