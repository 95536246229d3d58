//! Which chain reads and keys the verifier accepts.

use remuda_testkit::builder::Provider;
use remuda_verify::authentic::{Authority, KeySource, OneKey};
use remuda_verify::chain_view::ChainView;
use remuda_verify::evidence::{contradiction, EvidencePool};
use remuda_verify::key_batch::KeyBatchPosition;
use remuda_verify::price_quote::QuoteRequest;
use remuda_verify::signature::PublicKey;
use remuda_verify::trusted_chain::TrustedChain;
use remuda_wire::context::FinalizedView;

use crate::support::{code, object, objects, own_key, vector, OTHER};

#[test]
fn one_height_has_one_block() {
    let provider = Provider::new();
    let admit = |read| ChainView::admit(read, &provider.context, &provider.stream_id).unwrap();
    for (block_hash, expected) in [(provider.view.block_hash, "ok"), (OTHER, "verify/chain-inconsistent")] {
        let mut read = provider.broker_state();
        read.view.block_hash = block_hash;
        assert_eq!(code(admit(read.clone()).check_against(&admit(provider.broker_state()))), expected);
        let mut chain = TrustedChain::new(provider.context.clone(), provider.stream_id);
        chain.add(provider.broker_state()).unwrap();
        assert_eq!(code(chain.add(read)), expected);
    }
}

#[test]
fn an_unusable_key_is_not_reported_as_a_missing_chain_read() {
    struct Unread;
    impl KeySource for Unread {
        fn key_at(&self, _: &FinalizedView) -> Option<&PublicKey> {
            None
        }
    }
    let provider = Provider::new();
    let judge = |keys: &dyn KeySource| {
        code(
            Authority { context: &provider.context, stream_id: &provider.stream_id, keys }
                .authenticate(provider.genesis_transition()),
        )
    };
    let mut read = provider.broker_state();
    read.stream.as_mut().unwrap().provider_signing_key.0 .0 = [0xff; 32];
    let mut chain = TrustedChain::new(provider.context.clone(), provider.stream_id);
    chain.add(read).unwrap();
    assert_eq!([judge(&chain), judge(&OneKey(None))], ["verify/signature"; 2]);
    assert_eq!(judge(&Unread), "verify/key-unresolved");
}

#[test]
fn a_key_batch_under_a_former_rotation_key_must_be_named() {
    let input = vector("keys", "key_batch/accept-first");
    let members = objects(&input["members"]);
    let position = KeyBatchPosition {
        context: &object(&input["context"]),
        main_stream_id: &object(&input["main_stream_id"]),
        rotation_key: &Provider::new().public_key(),
        active_generation: 1,
        batch_tail: None,
        members: &members,
    };
    let verify = |is_named| position.verify_named(object(&input["batch"]), objects(&input["envelopes"]), |_| is_named);
    assert_eq!(code(verify(false)), "verify/signature");
    let batch = verify(true).unwrap();
    assert_eq!([batch.envelopes().len(), batch.members().len()], [input["envelopes"].as_array().unwrap().len(); 2]);
    assert_ne!(PublicKey::from_signing_key(&object(&input["rotation_key"])), own_key().0);
    assert_eq!(PublicKey::from_signing_key(position.rotation_key), own_key().0);
}

#[test]
fn transitions_fork_only_between_the_same_two_epochs() {
    let (provider, first) = (Provider::new(), Provider::new().restart(0));
    let authority = Authority { context: &provider.context, stream_id: &provider.stream_id, keys: &own_key() };
    for (further, is_fork) in [(0, true), (1, false)] {
        let mut second = first.clone();
        second.created_at_ms += 1;
        second.replacement_broker_epoch += further;
        second.signature = provider.sign(&second);
        let [first, second] = [first.clone(), second].map(|it| authority.authenticate(it).unwrap().held());
        assert_eq!(contradiction(&first, &second).is_some(), is_fork);
        let mut pool = EvidencePool::new();
        assert!(pool.is_empty() && pool.insert(0, &first).is_empty() && !pool.is_empty());
        assert_eq!(pool.insert(1, &second).len(), usize::from(is_fork));
    }
}

#[test]
fn a_quote_for_an_update_is_for_the_next_pricing_generation() {
    let provider = Provider::new();
    let stream = provider.broker_state().stream.unwrap();
    let request = QuoteRequest::update(&provider.context, &stream, &stream.config, 1).unwrap();
    assert_eq!(request.pricing_generation, stream.pricing_generation + 1);
}
