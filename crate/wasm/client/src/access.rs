//! The exports that judge the replies of an access endpoint. They work in every tab.

use js_sys::Array;
use remuda::access::rules::{admit, classify, Json, Kind, Redirect, Reply, Seat};
use remuda_client::Failure;
use remuda_wire::Remedy;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::{JsCast, JsValue};

use crate::client::Client;
use crate::object::Builder;
use crate::options::{count, flag, optional, text};
use crate::thrown::thrown;

/// A value that the page has parsed.
pub struct Parsed(pub JsValue);

impl Json for Parsed {
    fn member(&self, name: &str) -> Option<Self> {
        optional(&self.0, name).map(Self)
    }

    fn text(&self) -> Option<String> {
        self.0.as_string()
    }

    fn number(&self) -> Option<f64> {
        self.0.as_f64()
    }

    fn flag(&self) -> Option<bool> {
        self.0.as_bool()
    }

    fn items(&self) -> Option<Vec<Self>> {
        Some(self.0.dyn_ref::<Array>()?.iter().map(Self).collect())
    }
}

#[wasm_bindgen]
impl Client {
    /// Returns the `kind` of a reply, and the first `wrongMember` of an invalid answer.
    ///
    /// # Errors
    /// Throws `misuse/argument`.
    #[wasm_bindgen(js_name = classifyReply)]
    pub fn classify_reply(&self, reply: &JsValue) -> Result<JsValue, JsValue> {
        let kind = classify(&Reply {
            status: count(reply, "status")?,
            is_html: flag(reply, "isHtml"),
            body: optional(reply, "body").map(Parsed),
            redirect: optional(reply, "redirect").as_ref().map(redirect).transpose()?,
            is_check: flag(reply, "isCheck"),
            is_local: flag(reply, "isLocal"),
        });
        let wrong_member = if let Kind::Invalid(name) = kind { name } else { None };
        Ok(Builder::new().with("kind", kind.name()).with("wrongMember", &wrong_member).build())
    }

    /// Says how a fresh answer differs from the stored one.
    ///
    /// # Errors
    /// Throws `client/access-invalid` for a malformed grant.
    #[wasm_bindgen(js_name = admitAnswer)]
    pub fn admit_answer(&self, stored: JsValue, fresh: JsValue) -> Result<String, JsValue> {
        Ok(admit(&seat(stored)?, &seat(fresh)?).name().to_owned())
    }
}

fn redirect(given: &JsValue) -> Result<Redirect, JsValue> {
    let is_token_known = flag(given, "isTokenKnown");
    Ok(Redirect { address: text(given, "address")?, page: text(given, "page")?, is_token_known })
}

pub fn seat(answer: JsValue) -> Result<Seat, JsValue> {
    let meaning = "The access endpoint's answer has no valid `grant`. Give the page and the endpoint the same release.";
    Seat::read(&Parsed(answer))
        .ok_or_else(|| thrown(&Failure::new("client/access-invalid", Remedy::FixRequest, meaning)))
}
