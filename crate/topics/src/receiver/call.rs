//! Why a call failed, and whether to repeat it.

use remuda_streaming::{GrpcCode, GrpcStatus, StreamRefused};

/// Why a call has no usable response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CallFailure {
    /// The backend or a proxy returned an error.
    Status(GrpcStatus),
    /// The response was malformed.
    Refused(StreamRefused),
    /// A unary response had more than one message.
    ExtraMessage,
    /// No response arrived.
    Unreachable,
}

impl CallFailure {
    /// The code that gRPC assigns to it.
    pub const fn code(&self) -> GrpcCode {
        match self {
            Self::Status(status) => status.code(),
            Self::Refused(StreamRefused::MessageTooLarge) => GrpcCode::ResourceExhausted,
            Self::Refused(_) => GrpcCode::Internal,
            Self::ExtraMessage => GrpcCode::Unimplemented,
            Self::Unreachable => GrpcCode::Unavailable,
        }
    }

    /// Whether a smaller request might succeed.
    pub fn suggests_splitting(&self) -> bool {
        match self {
            Self::Status(status) => status.suggests_splitting() || status.is_exhausted(),
            other => *other == Self::Refused(StreamRefused::MessageTooLarge),
        }
    }

    /// Whether the same request can succeed later.
    pub fn is_retryable(&self) -> bool {
        match self {
            Self::Status(status) => status.is_retryable(),
            Self::Refused(StreamRefused::MessageTooLarge) | Self::ExtraMessage => false,
            Self::Refused(_) | Self::Unreachable => true,
        }
    }
}
