//! A POST to the application's own server. Unlike a provider, it gets the page's cookies, and it may redirect.

use gloo_net::http::{Headers, Request};
use web_sys::{RequestRedirect, ResponseType};

use super::{Attempt, ExchangeLimits, HttpFault, OpenAnswer, Upload};
use crate::network::requested_pause_ms;

/// A response of any status.
pub struct SiteAnswer {
    /// The status.
    pub status: u16,
    /// The URL that answered.
    pub url: String,
    /// `None` if it is longer than the limit.
    pub body: Option<Vec<u8>>,
    headers: Headers,
}

impl SiteAnswer {
    /// One of its headers, where the page may read it.
    pub fn header(&self, name: &str) -> Option<String> {
        self.headers.get(name)
    }

    /// The pause that it asks for, or zero.
    pub fn requested_pause_ms(&self) -> u64 {
        self.header("retry-after").map_or(0, |header| requested_pause_ms(&header, self.header("date").as_deref()))
    }
}

/// Posts JSON. Returns `None` for a redirect, unless it `follows_redirects`.
///
/// # Errors
/// [`HttpFault`].
pub async fn post_to_site(
    url: &str,
    authorization: Option<&str>,
    body: &str,
    follows_redirects: bool,
    limits: ExchangeLimits,
) -> Result<Option<SiteAnswer>, HttpFault> {
    let upload = Upload::new("application/json", authorization.map(|value| ("authorization", value)), &[])?;
    let attempt = Attempt::new(limits.timeout_ms)?;
    let request = Request::post(url)
        .redirect(if follows_redirects { RequestRedirect::Follow } else { RequestRedirect::Manual })
        .abort_signal(Some(&attempt.controller.signal()))
        .headers(upload.headers)
        .body(body);
    let response = async { request?.send().await }.await.map_err(|error| attempt.failure(error))?;
    if response.type_() == ResponseType::Opaqueredirect {
        return Ok(None);
    }
    let (status, url, headers) = (response.status(), response.url(), response.headers());
    let body = match OpenAnswer::new(response, attempt, limits.timeout_ms).read(limits.max_body_bytes, &|| ()).await {
        Err(HttpFault::BodyTooLarge) => None,
        body => Some(body?),
    };
    Ok(Some(SiteAnswer { status, url, body, headers }))
}
