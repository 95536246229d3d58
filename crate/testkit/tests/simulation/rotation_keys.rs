//! The owner sets another rotation key (§5, §9.2): what the former one signed in its time is believed by everyone, and nothing that it signs since.

use remuda_client::member_keys::MemberKeyEvent;
use remuda_dev_provider::lie::Lie;
use remuda_dev_provider::operation::Operation;
use remuda_dev_provider::settings::Class;
use remuda_position::memory::MemoryStore;

use super::consumer::BOTH;
use super::member_keys::{encrypted, open, publish, publish_under, Member, KEYS, MAIN};
use super::world::{simulate, World};

const BOTH_MEMBERS: &[&str] = &["alice", "bob"];

/// A stream with a batch of the first rotation key, and another key since. Gives the owner, who is a member.
async fn changed(world: &mut World) -> Member {
    open(world, Class::Standard);
    let mut alice = Member::new(world, "alice");
    publish(world, &mut alice, 0, BOTH_MEMBERS).await.expect("an honest provider");
    follow(world, &mut alice).await;
    world.provider.operate(Operation::SetRotationKey);
    world.provider.advance();
    assert_eq!(world.provider.rotation_number(), 1);
    alice
}

/// Another machine, with nothing but the chain and the provider.
async fn fresh(world: &mut World) -> Member {
    world.store = MemoryStore::default();
    world.crash(MAIN);
    let mut bob = Member::new(world, "bob");
    follow(world, &mut bob).await;
    bob
}

async fn follow(world: &mut World, member: &mut Member) {
    for _ in 0..20 {
        world.run_for(500).await;
        member.follow(world);
    }
}

#[test]
fn whoever_was_away_or_comes_later_reads_what_both_keys_signed() {
    for transports in BOTH {
        simulate(encrypted(Class::Standard), 110, async |world| {
            world.transports = transports;
            let mut alice = changed(world).await;
            let mut away = Member::new(world, "bob");
            // Before the new key has signed anything.
            let mut later = fresh(world).await;
            assert_eq!((later.generations(), later.failures()), (vec![0], vec![]));
            publish(world, &mut alice, 1, BOTH_MEMBERS).await.expect("an honest provider");
            for member in [&mut away, &mut later, &mut alice] {
                follow(world, member).await;
                assert_eq!((member.generations(), member.failures()), (vec![0, 1], vec![]));
            }
            // On the rows that there are, without what was kept of them.
            let mut again = Member::new(world, "bob");
            again.follow(world);
            assert_eq!((again.generations(), again.failures()), (vec![0, 1], vec![]));
            let fresh = fresh(world).await;
            assert_eq!((fresh.generations(), fresh.failures()), (vec![0, 1], vec![]));
            assert_eq!((world.failures(MAIN), world.failures(KEYS)), (vec![], vec![]));
        });
    }
}

#[test]
fn where_the_views_are_gone_a_later_batch_vouches_for_the_former_ones() {
    simulate(encrypted(Class::Standard), 111, async |world| {
        let mut alice = changed(world).await;
        world.provider.forgets_views = true;
        let mut bob = fresh(world).await;
        assert!(bob.generations().is_empty(), "nobody can say who had to sign it");
        assert_eq!(bob.failures(), ["verify/key-unresolved"]);
        publish(world, &mut alice, 1, &["alice"]).await.expect("an honest provider");
        follow(world, &mut bob).await;
        assert_eq!((bob.generations(), bob.failures()), (vec![0], vec!["verify/key-unresolved"]));
        let removed = MemberKeyEvent::Removed { generation: 1, last_readable: Some(0) };
        assert_eq!(bob.events.last(), Some(&removed), "the later one is judged as well");
    });
}

#[test]
fn what_the_former_key_signs_after_the_change_is_refused() {
    simulate(encrypted(Class::Standard), 112, async |world| {
        let mut alice = changed(world).await;
        let refused = publish_under(world, &mut alice, 1, BOTH_MEMBERS, 0).await;
        assert_eq!(refused, Err("provider/invalid-key-batch".into()), "by an honest provider");
        let mut away = Member::new(world, "bob");
        follow(world, &mut away).await;
        world.provider.tell(vec![Lie::TakeForgedBatch], 0);
        publish_under(world, &mut alice, 1, BOTH_MEMBERS, 0).await.expect("it takes anything");
        follow(world, &mut away).await;
        let fresh = fresh(world).await;
        for member in [away, fresh] {
            assert_eq!((member.generations(), member.failures()), (vec![0], vec![Lie::TakeForgedBatch.verdict()]));
        }
    });
}

#[test]
fn a_forged_batch_from_before_the_change_is_believed_by_nobody() {
    for forgets_views in [false, true] {
        simulate(encrypted(Class::Standard), 113, async |world| {
            open(world, Class::Standard);
            let mut mallory = Member::new(world, "bob");
            world.provider.tell(vec![Lie::TakeForgedBatch], 0);
            // By a key that the stream never had.
            publish_under(world, &mut mallory, 0, BOTH_MEMBERS, 7).await.expect("it takes anything");
            world.provider.operate(Operation::SetRotationKey);
            world.provider.advance();
            world.provider.forgets_views = forgets_views;
            let bob = fresh(world).await;
            let code = if forgets_views { "verify/key-unresolved" } else { Lie::TakeForgedBatch.verdict() };
            assert_eq!((bob.generations(), bob.failures()), (vec![], vec![code]));
        });
    }
}
