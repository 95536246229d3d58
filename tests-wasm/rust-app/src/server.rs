//! Requests to the application's own server.

use gloo_net::http::Request;

pub type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

pub async fn bytes(path: &str) -> Result<Vec<u8>> {
    let response = Request::get(path).send().await?;
    if !response.ok() {
        return Err(format!("{path} answered HTTP {}", response.status()).into());
    }
    Ok(response.binary().await?)
}

pub async fn text(path: &str) -> Result<String> {
    Ok(String::from_utf8(bytes(path).await?)?)
}
