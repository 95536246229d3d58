//! What goes wrong with topics, as an application gets it.

use alloc::format;

use remuda_client::{Failure, HIDDEN_REFUSAL};
use remuda_streaming::GrpcCode;
use remuda_wire::Remedy;

use crate::position::consumer::{DeliveryError, DeliveryRefused};
use crate::position::receipt::ReceiptRefused;
use crate::position::sending::{SendRefusal, SendRefused};
use crate::receiver::{CallFailure, StreamEnd};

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
