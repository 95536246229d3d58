//! The failures of gRPC-Web. `remuda-topics` uses them, but Rust allows these conversions only beside [`Failure`].

use alloc::format;

use remuda_streaming::{GrpcCode, GrpcStatus, StreamRefused};
use remuda_wire::Remedy;

use crate::{with_advice, Failure};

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
