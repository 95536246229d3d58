//! gRPC status: how an answer ended, and what that asks of us.

use alloc::string::String;
use alloc::vec::Vec;

use crate::details::StatusDetails;

macro_rules! codes {
    ($($variant:ident = $number:literal,)+) => {
        /// A code of gRPC; what it does not number is [`GrpcCode::Unknown`].
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum GrpcCode { $(#[allow(missing_docs)] $variant,)+ }

        impl GrpcCode {
            /// By its number on the wire.
            pub const fn from_number(number: u32) -> Self {
                match number { $($number => Self::$variant,)+ _ => Self::Unknown }
            }

            /// Its number on the wire.
            pub const fn number(self) -> u32 {
                match self { $(Self::$variant => $number,)+ }
            }
        }
    };
}

codes! {
    Ok = 0, Cancelled = 1, Unknown = 2, InvalidArgument = 3, DeadlineExceeded = 4, NotFound = 5, AlreadyExists = 6,
    PermissionDenied = 7, ResourceExhausted = 8, FailedPrecondition = 9, Aborted = 10, OutOfRange = 11,
    Unimplemented = 12, Internal = 13, Unavailable = 14, DataLoss = 15, Unauthenticated = 16,
}

impl GrpcCode {
    /// Its name in the gRPC specification, such as `OUT_OF_RANGE`.
    pub fn name(self) -> String {
        let mut name = String::new();
        for letter in alloc::format!("{self:?}").chars() {
            if letter.is_ascii_uppercase() && !name.is_empty() {
                name.push('_');
            }
            name.push(letter.to_ascii_uppercase());
        }
        name
    }

    /// Whether a stream that ended with it is opened again from durable F (`STREAMING.md`, "Backend limits"). A clean end
    /// is one too: a static stream goes on until it is cancelled or fails (STR-051). Nothing that says that the request
    /// itself is wrong is repeated.
    pub const fn reopens(self) -> bool {
        match self {
            Self::Ok
            | Self::Cancelled
            | Self::Unknown
            | Self::DeadlineExceeded
            | Self::ResourceExhausted
            | Self::Aborted
            | Self::Internal
            | Self::Unavailable => true,
            Self::InvalidArgument
            | Self::NotFound
            | Self::AlreadyExists
            | Self::PermissionDenied
            | Self::FailedPrecondition
            | Self::OutOfRange
            | Self::Unimplemented
            | Self::DataLoss
            | Self::Unauthenticated => false,
        }
    }
}

/// How an answer ended: a well-formed word of the backend, success or not.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GrpcStatus {
    /// `grpc-status`; 0 is success.
    pub number: u32,
    /// `grpc-message`, percent-decoded; empty when absent.
    pub message: String,
    /// The decoded `grpc-status-details-bin`.
    pub details: StatusDetails,
    /// The HTTP status that the code was derived from, if the response had no `grpc-status`.
    pub http_status: Option<u16>,
}

impl GrpcStatus {
    /// A status without details.
    pub fn new(code: GrpcCode, message: String) -> Self {
        Self { number: code.number(), message, ..Self::default() }
    }

    /// The status of a response other than HTTP 200. An error in `grpc-status` takes precedence over gRPC's HTTP mapping.
    pub fn from_http<'a>(http_status: u16, headers: impl Iterator<Item = (&'a str, &'a str)> + Clone) -> Self {
        let code = match http_status {
            400 => GrpcCode::Internal,
            401 => GrpcCode::Unauthenticated,
            403 => GrpcCode::PermissionDenied,
            404 => GrpcCode::Unimplemented,
            429 | 502..=504 => GrpcCode::Unavailable,
            _ => GrpcCode::Unknown,
        };
        let mapped = Self { http_status: Some(http_status), ..Self::new(code, String::new()) };
        Self::from_pairs(headers).filter(|status| status.number != 0).unwrap_or(mapped)
    }

    /// Whether the request or its response exceeded a size limit.
    pub fn is_too_large(&self) -> bool {
        // grpc-go, grpc-java and Connect use one code for size limits and rate limits. Only their text differs.
        let names_size =
            || ["larger than", "too large", "maximum size"].iter().any(|words| self.message.contains(words));
        self.code() == GrpcCode::OutOfRange || self.http_status == Some(413) || (self.is_exhausted() && names_size())
    }

    /// Whether it is RESOURCE_EXHAUSTED without the details of a rate limit.
    pub fn is_exhausted(&self) -> bool {
        let StatusDetails { retry_after_ms, reason } = &self.details;
        self.code() == GrpcCode::ResourceExhausted
            && retry_after_ms.is_none()
            && reason.as_deref() != Some("RATE_LIMITED")
    }

    /// Whether a smaller request might succeed. Backends report a count above their limit as INVALID_ARGUMENT.
    pub fn suggests_splitting(&self) -> bool {
        self.is_too_large() || self.code() == GrpcCode::InvalidArgument
    }

    /// Whether the same request can succeed later. A bare HTTP error comes from a proxy, so the backend has not judged it.
    /// A gRPC-aware proxy answers UNIMPLEMENTED while it has no route, as during a deploy.
    pub fn is_retryable(&self) -> bool {
        let is_transient = self.code().reopens() || self.http_status.is_some() || self.details.retry_after_ms.is_some();
        (is_transient || self.code() == GrpcCode::Unimplemented) && !self.suggests_splitting()
    }

    /// The code.
    pub const fn code(&self) -> GrpcCode {
        GrpcCode::from_number(self.number)
    }

    /// From names and values of headers or of trailers; `None` without a numeric `grpc-status`. The first of a name
    /// counts.
    pub(crate) fn from_pairs<'a>(pairs: impl Iterator<Item = (&'a str, &'a str)> + Clone) -> Option<Self> {
        let find = |name: &str| pairs.clone().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value);
        let digits = find("grpc-status")?;
        if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let message = find("grpc-message").map_or_else(String::new, percent_decoded);
        let details = find("grpc-status-details-bin").map(StatusDetails::from_header).unwrap_or_default();
        Some(Self { number: digits.parse().ok()?, message, details, http_status: None })
    }
}

/// What is no escape stays as it is; what is no UTF-8 becomes U+FFFD.
fn percent_decoded(text: &str) -> String {
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.as_bytes();
    while let Some((first, after)) = rest.split_first() {
        let escaped = match (first, after) {
            (b'%', [high, low, after @ ..]) => hex(*high).zip(hex(*low)).map(|(high, low)| (high * 16 + low, after)),
            _ => None,
        };
        let (byte, after) = escaped.unwrap_or((*first, after));
        bytes.push(byte);
        rest = after;
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

fn hex(digit: u8) -> Option<u8> {
    char::from(digit).to_digit(16).and_then(|value| u8::try_from(value).ok())
}
