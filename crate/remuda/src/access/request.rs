//! One request to an access endpoint.

use gloo_net::http::{Request, Response};
use remuda_verify::authors::CertificateId;
use remuda_wire::Remedy;
use serde_json::Value;
use web_sys::AbortSignal;

use super::answer::Answer;
use super::device_keys::DeviceKeys;
use crate::{Callback, Failure};

const TIMEOUT_MS: u32 = 20_000;

/// An access endpoint, and what this device shows it.
pub struct Route {
    pub url: String,
    pub token: Option<Callback<(), String>>,
    pub keys: DeviceKeys,
}

impl Route {
    /// Requests access, and the certificates of `author_ids`.
    pub async fn ask(&self, author_ids: &[CertificateId]) -> Result<Answer, Failure> {
        let mut body = self.keys.request.clone();
        if !author_ids.is_empty() {
            body["authorIds"] = author_ids.iter().map(hex::encode).collect();
        }
        let mut request = Request::post(&self.url).header("content-type", "application/json");
        if let Some(token) = &self.token {
            let token = token.call(()).await;
            if !token.bytes().all(|byte| byte.is_ascii_graphic()) {
                return Err(Failure::argument("`token` must be printable ASCII without spaces."));
            }
            request = request.header("authorization", &format!("Bearer {token}"));
        }
        let request = request.abort_signal(Some(&AbortSignal::timeout_with_u32(TIMEOUT_MS)));
        let response = request.body(body.to_string()).map_err(unreachable)?.send().await.map_err(unreachable)?;
        let is_json = response.headers().get("content-type").is_some_and(|it| it.contains("json"));
        match response.status() {
            ..=499 if response.redirected() && !is_json => Err(Failure::new(
                "client/access-denied",
                Remedy::Surface,
                "The access endpoint redirects, probably to a sign-in page. Sign in, and let it answer 401 instead.",
            )),
            200 => {
                Answer::parse(serde_json::from_str(&response.text().await.map_err(unreachable)?).map_err(unreachable)?)
            }
            401 | 403 => Err(Failure::new(
                "client/access-denied",
                Remedy::Surface,
                "The access endpoint refused this user. Sign in, or ask for access.",
            )),
            410 if reports_deletion(&response).await => Err(stream_deleted()),
            status => Err(unreachable(format!("HTTP {status}"))),
        }
    }
}

async fn reports_deletion(response: &Response) -> bool {
    let Ok(body) = response.text().await else { return false };
    serde_json::from_str::<Value>(&body).is_ok_and(|body| body["code"] == "stream-deleted")
}

pub fn stream_deleted() -> Failure {
    let meaning = "The stream's owner has deleted it. Nothing more can be sent. Sign out to delete the stored data.";
    Failure::new("client/stream-deleted", Remedy::Surface, meaning)
}

fn unreachable(cause: impl std::fmt::Display) -> Failure {
    let meaning = format!("The access endpoint did not answer ({cause}). Check its URL and the network.");
    Failure::new("client/access-unreachable", Remedy::Retry, &meaning)
}
