//! Why one HTTP exchange brought no body, or a WebSocket ended: said by the driver, judged here.

use remuda_wire::Remedy;

/// One exchange failed before there was a whole body to decode, or a connection ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum TransportError {
    /// There is no network.
    Offline,
    /// No whole answer in time.
    Timeout,
    /// An HTTP error, or a web page in place of the protocol's response.
    Http {
        /// The status.
        status: u16,
    },
    /// The body is longer than the configured cap.
    BodyTooLarge,
    /// The endpoint answered with a redirect, which a page must not follow (§4.3).
    Redirected,
    /// The exchange was cut: by the peer, by a proxy, or by whoever owns the page.
    Aborted,
    /// The peer closed a WebSocket, or it broke.
    Closed {
        /// The close code; 1006 when there was no closing handshake.
        code: u16,
    },
    /// A WebSocket message that is not binary, or longer than a frame may be.
    Message,
    /// Whatever else the platform reports without saying what.
    Other,
}

impl TransportError {
    /// The stable code, `transport/reason`.
    pub const fn code(self) -> &'static str {
        self.text().0
    }

    /// The cause and the fix.
    pub const fn meaning(self) -> &'static str {
        self.text().1
    }

    const fn text(self) -> (&'static str, &'static str) {
        match self {
            Self::Offline => (
                "transport/offline",
                "The server cannot be reached. Check the network, the URL and its allowed origins.",
            ),
            Self::Timeout => {
                ("transport/timeout", "The server did not answer in time. Check the network if this persists.")
            }
            Self::Http { .. } => (
                "transport/http-status",
                "The server or a proxy answered with an HTTP error. Check the URL and the server's log.",
            ),
            Self::BodyTooLarge => {
                ("transport/body-too-large", "The response exceeds the size limit. Check that the URL is a provider's.")
            }
            Self::Redirected => (
                "transport/redirected",
                "The server answered with a redirect, which is not followed. Use the final URL.",
            ),
            Self::Aborted => ("transport/aborted", "The request was cancelled. Send it again if it is still needed."),
            Self::Closed { .. } => (
                "transport/closed",
                "The WebSocket closed. If this persists, check that the proxy forwards WebSockets.",
            ),
            Self::Message => {
                ("transport/message", "A WebSocket message was text or too large. Check that the URL is a provider's.")
            }
            Self::Other => {
                ("transport/other", "The request failed. Check the network, the URL and the content security policy.")
            }
        }
    }

    /// What the caller should do about it. Any status or redirect can be a proxy's, so they are all retried.
    pub const fn remedy(self) -> Remedy {
        match self {
            Self::BodyTooLarge => Remedy::Surface,
            _ => Remedy::Retry,
        }
    }
}

impl core::fmt::Display for TransportError {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self {
            Self::Http { status: 200 } => {
                f.write_str("A proxy or captive portal answered with a web page. Check the network and the URL.")
            }
            Self::Http { status: 413 } => f.write_str(
                "The server or a proxy refused the request as too large (code 413). \
                 Raise the proxy's size limit, such as nginx's `client_max_body_size`.",
            ),
            Self::Http { status: number } | Self::Closed { code: number } => {
                write!(f, "{} (code {number})", self.meaning())
            }
            _ => f.write_str(self.meaning()),
        }
    }
}

impl core::error::Error for TransportError {}
