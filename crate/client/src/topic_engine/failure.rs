//! What goes wrong with topics, as an application gets it.

use alloc::format;

use remuda_position::topic::consumer::{DeliveryError, DeliveryRefused};
use remuda_position::topic::receipt::ReceiptRefused;
use remuda_position::topic::sending::{SendRefusal, SendRefused};
use remuda_streaming::{GrpcCode, GrpcStatus, StreamRefused};
use remuda_wire::Remedy;

use super::CallFailure;
use crate::failure::HIDDEN_REFUSAL;
use crate::receiver::StreamEnd;
use crate::{with_advice, Failure};

macro_rules! verdicts {
    ($($ty:ty),+) => {$(
        impl From<$ty> for Failure {
            fn from(refused: $ty) -> Self {
                let (code, rule) = (refused.code().into(), refused.section().into());
                Self { code, remedy: refused.remedy(), rule, meaning: refused.meaning().into() }
            }
        }
    )+};
}
verdicts!(ReceiptRefused, DeliveryRefused, SendRefused);

impl From<StreamRefused> for Failure {
    fn from(refused: StreamRefused) -> Self {
        let (code, remedy) = (refused.code(), refused.remedy());
        Self {
            code: code.into(),
            remedy,
            rule: refused.section().into(),
            meaning: with_advice(code, refused.meaning(), remedy),
        }
    }
}

impl From<&GrpcStatus> for Failure {
    fn from(status: &GrpcStatus) -> Self {
        let remedy = if status.code().reopens() && !status.is_too_large() { Remedy::Retry } else { Remedy::FixRequest };
        let (name, fix) = (status.code().name(), fix(status));
        if let Some(http) = status.http_status {
            let meaning = format!("The endpoint returned HTTP {http} ({name}). {fix}");
            return Self { remedy, meaning, ..StreamRefused::HttpStatus.into() };
        }
        let mut cause = format!("The backend returned gRPC status {} ({name})", status.number);
        for part in status.details.reason.iter().chain([&status.message]).filter(|part| !part.is_empty()) {
            cause = format!("{cause}: {part:.500}");
        }
        Self { code: "backend/status".into(), remedy, rule: "gRPC".into(), meaning: format!("{cause}. {fix}") }
    }
}

fn fix(status: &GrpcStatus) -> &'static str {
    match status.code() {
        _ if status.is_too_large() => "Send less data, or raise the size limit of the backend and its proxy.",
        GrpcCode::Unauthenticated => {
            "Supply a valid token through the option `authorization`, or `token` in Rust. Queued messages are kept."
        }
        GrpcCode::PermissionDenied => "Use a token that permits this call.",
        GrpcCode::Unimplemented => "Check that `endpoint` serves xmtp.backend.v1 over gRPC-Web.",
        _ if status.is_retryable() => "Try again later. Streams and queued messages do so automatically.",
        _ => "Change the request, because it cannot succeed as it is.",
    }
}

impl From<SendRefusal> for Failure {
    fn from(refusal: SendRefusal) -> Self {
        let SendRefusal::Backend(number) = refusal else { return SendRefused::from(refusal).into() };
        let code = GrpcCode::from_number(number);
        let fix = match code {
            GrpcCode::Aborted => {
                let meaning =
                    "`process` rejected this client's own message repeatedly in one epoch. Check how it handles `own`.";
                return Self { meaning: meaning.into(), ..SendRefused::Processor.into() };
            }
            GrpcCode::AlreadyExists => {
                "It already has these bytes. Make `prepare` return distinct bytes for each message."
            }
            GrpcCode::OutOfRange | GrpcCode::ResourceExhausted => "Send a smaller message.",
            _ => "The `failure` event has the backend's reason. Fix that and send again.",
        };
        let meaning = format!("The backend refused the message or one of its welcomes with {}. {fix}", code.name());
        Self { meaning, ..SendRefused::Backend.into() }
    }
}

impl From<&DeliveryError> for Failure {
    fn from(error: &DeliveryError) -> Self {
        match error {
            DeliveryError::Refused(refused) => (*refused).into(),
            DeliveryError::Store(error) => error.into(),
        }
    }
}

impl From<DeliveryError> for Failure {
    fn from(error: DeliveryError) -> Self {
        Self::from(&error)
    }
}

impl From<&StreamEnd> for Failure {
    fn from(end: &StreamEnd) -> Self {
        match end {
            StreamEnd::Refused(refused) => (*refused).into(),
            StreamEnd::Status(status) => status.into(),
            StreamEnd::Silent { started } => Self {
                code: "backend/silent".into(),
                remedy: Remedy::Retry,
                rule: "STR-053".into(),
                meaning: if *started {
                    "The backend sent nothing for three keepalive intervals. The client reconnects."
                } else {
                    "The stream did not start within three keepalive intervals. Check that no proxy buffers it."
                }
                .into(),
            },
        }
    }
}

impl From<&CallFailure> for Failure {
    fn from(failure: &CallFailure) -> Self {
        match failure {
            CallFailure::Status(status) => status.into(),
            CallFailure::Refused(refused) => (*refused).into(),
            CallFailure::ExtraMessage => Self {
                code: "backend/status".into(),
                remedy: Remedy::Halt,
                rule: "gRPC".into(),
                meaning: "A unary response had more than one message (UNIMPLEMENTED). Check the backend and its proxy."
                    .into(),
            },
            CallFailure::Unreachable => Self {
                code: "backend/unreachable".into(),
                remedy: Remedy::Retry,
                rule: "".into(),
                meaning: format!(
                    "The backend cannot be reached. Check the network and the backend's CORS settings. {HIDDEN_REFUSAL}"
                ),
            },
        }
    }
}
