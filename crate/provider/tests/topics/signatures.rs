use ed25519_dalek::{Signer, SigningKey};
use remuda_provider::topics::settings::TopicLimits;
use remuda_streaming::proto::client_envelope::Payload;
use remuda_streaming::proto::{ClientEnvelope, GroupMessage, KeyPackage};
use tokio::time::{sleep, Duration};

use super::backend::{envelope, group_message, Backend, APPLICATION};

fn vector(bytes: &[u8]) -> Vec<u8> {
    let length = u32::try_from(bytes.len()).unwrap();
    match length {
        0..64 => [&length.to_be_bytes()[3..], bytes].concat(),
        64..16_384 => [&(length | 0x4000).to_be_bytes()[2..], bytes].concat(),
        _ => [&(length | 0x8000_0000).to_be_bytes()[..], bytes].concat(),
    }
}

fn signed(id: &[u8], key: &SigningKey, content: &[u8]) -> GroupMessage {
    let message = group_message(id, APPLICATION, content);
    let parts = [&b"xmtp group message"[..], &[&[0], id].concat(), &message.data, b"hmac"].map(vector).concat();
    let signature = key.sign(&[parts, vec![1]].concat()).to_vec().into();
    GroupMessage { sender_hmac: b"hmac".to_vec().into(), should_push: true, signature, ..message }
}

async fn refusal(backend: &Backend, envelope: ClientEnvelope) -> String {
    backend.publish([envelope]).await.unwrap_err().details.reason.unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_group_that_has_signed_accepts_only_its_own_signatures() {
    let mut backend = Backend::new(TopicLimits { retention_ms: 1_000, ..TopicLimits::DEFAULT });
    let (key, outsider) = (SigningKey::from_bytes(&[1; 32]), SigningKey::from_bytes(&[2; 32]));
    let id = key.verifying_key().to_bytes();
    backend.publish([0, 100, 20_000].map(|length| envelope(signed(&id, &key, &vec![7; length])))).await.unwrap();
    // The rule outlives the messages and the process.
    sleep(Duration::from_secs(6)).await;
    backend.crash_and_open(backend.volume.clone());
    assert_eq!(backend.topics.report().envelopes, 0);

    let valid = signed(&id, &key, b"hello");
    for forged in [
        group_message(&id, APPLICATION, b"unsigned"),
        signed(&id, &outsider, b"hello"),
        GroupMessage { should_push: false, ..valid.clone() },
        GroupMessage { sender_hmac: Default::default(), ..valid.clone() },
        GroupMessage { data: [&valid.data[..], b"!"].concat().into(), ..valid.clone() },
        GroupMessage { signature: valid.signature.slice(1..), ..valid.clone() },
    ] {
        assert_eq!(refusal(&backend, envelope(forged)).await, "REASON_INVALID_SIGNATURE");
    }
    backend.publish([envelope(valid)]).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_group_with_a_random_id_of_32_bytes_needs_no_signature() {
    let backend = Backend::new(TopicLimits::DEFAULT);
    let forged = signed(&[9; 32], &SigningKey::from_bytes(&[2; 32]), b"would lock the members out");
    assert_eq!(refusal(&backend, envelope(forged)).await, "REASON_INVALID_SIGNATURE");
    backend.publish([envelope(group_message(&[9; 32], APPLICATION, b"unsigned"))]).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn only_an_installation_can_publish_its_key_package() {
    let backend = Backend::new(TopicLimits::DEFAULT);
    let owner = SigningKey::from_bytes(&[1; 32]);
    let content =
        [vec![0, 1, 0, 1], vector(&[3; 32]), vector(&[4; 32]), vector(owner.verifying_key().as_bytes())].concat();
    let package = |bytes: Vec<u8>| ClientEnvelope {
        payload: Some(Payload::KeyPackage(KeyPackage { key_package_tls_serialized: bytes.into() })),
    };
    let signed_by = |key: &SigningKey| {
        let signature = key.sign(&[vector(b"MLS 1.0 KeyPackageTBS"), vector(&content)].concat());
        package([content.clone(), vector(&signature.to_bytes())].concat())
    };
    for forged in [signed_by(&SigningKey::from_bytes(&[2; 32])), package(owner.verifying_key().to_bytes().into())] {
        assert_eq!(refusal(&backend, forged).await, "REASON_INVALID_KEY_PACKAGE");
    }
    backend.publish([signed_by(&owner)]).await.unwrap();
}
