//! A correctly signed result must also answer the request that was made.

use remuda_testkit::builder::Provider;
use remuda_verify::response::ResponseVerifier;
use remuda_wire::frame::{ClientFrame, ClientMessage, ServerFrame, ServerMessage};
use remuda_wire::receipt::AppendReceipt;
use remuda_wire::request::{CloseSubscriptionRequest, RequestBody};
use remuda_wire::response::ResponseBody;
use remuda_wire::Bytes32;

use crate::support::{bytes, code, object, own_key, vector, OTHER};

fn judge(name: &str, change: impl FnOnce(&mut RequestBody, &mut ResponseBody)) -> &'static str {
    let input = vector("session", &format!("response/accept-{name}"));
    let request = ClientFrame::from_bytes(&bytes(&input["request"])).expect("a frame").0;
    let response = ServerFrame::from_bytes(&bytes(&input["response"])).expect("a frame").0;
    let (ClientMessage::Request(mut request), ServerMessage::Response(mut response)) = (request, response) else {
        unreachable!("a request and its response")
    };
    change(&mut request.body, &mut response.body);
    let verifier = ResponseVerifier { context: &object(&input["context"]), keys: &own_key() };
    code(verifier.verify_result(&request.body, response.body))
}

#[test]
fn a_lane_receipt_has_every_field_of_a_lane_event() {
    let with = |change: fn(&mut AppendReceipt)| {
        judge("close-lane", |_, response| {
            let ResponseBody::CloseLane(told) = response else { unreachable!() };
            change(&mut told.receipt);
            told.receipt.signature = Provider::new().sign(&told.receipt);
        })
    };
    assert_eq!(with(|_| ()), "ok");
    assert_eq!(with(|receipt| receipt.client_message_id = OTHER), "verify/result-binding");
    assert_eq!(with(|receipt| receipt.visible_after_ms = 1), "verify/result-binding");
    assert_eq!(with(|receipt| receipt.expires_at_ms = 1), "verify/result-binding");
    assert_eq!(with(|receipt| receipt.encryption_generation = 1), "verify/result-binding");
}

#[test]
fn an_extended_lease_derives_from_its_holder() {
    let verdict = judge("extend", |_, response| {
        let ResponseBody::Extend(told) = response else { unreachable!() };
        told.state.holder_signing_key_id = Some(OTHER);
        told.receipt.signature = Provider::new().sign(&told.receipt);
    });
    assert_eq!(verdict, "verify/derived-id");
}

#[test]
fn a_page_of_lanes_begins_after_the_cursor() {
    for (after, expected) in [(0, "ok"), (0xff, "verify/result-binding")] {
        let verdict = judge("list-lanes", |request, _| {
            let RequestBody::ListLanes(asked) = request else { unreachable!() };
            asked.after_lane_id = Some(Bytes32([after; 32]));
        });
        assert_eq!(verdict, expected);
    }
}

#[test]
fn closing_names_the_subscription_that_was_asked_for() {
    for (id, expected) in [(None, "ok"), (Some(OTHER), "verify/result-binding")] {
        let verdict = judge("open-subscription", |request, response| {
            let (RequestBody::OpenSubscription(asked), ResponseBody::OpenSubscription(told)) =
                (request.clone(), response.clone())
            else {
                unreachable!()
            };
            let subscription_id = id.unwrap_or(asked.subscription_id);
            *request = RequestBody::CloseSubscription(CloseSubscriptionRequest {
                stream_id: asked.stream_id,
                subscription_id,
            });
            *response = ResponseBody::CloseSubscription(told);
        });
        assert_eq!(verdict, expected);
    }
}
