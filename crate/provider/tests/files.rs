use remuda_broker::documents::Denied;
use remuda_broker::files::{self, Hashed, UPLOAD_MS};
use remuda_broker::grant::AdmittedGrant;
use remuda_wire::chain::DeliveryClass::Fast;
use remuda_wire::erasure::Target;
use remuda_wire::grant::Verb::{Append, GroupAdmin, LaneAdmin, Replay};
use remuda_wire::range::StreamPoint;
use remuda_wire::scope::LaneScope;
use remuda_wire::{Bytes32, List};
use sha2::{Digest, Sha256};
use tokio::time::sleep;

use crate::erasure::order;
use crate::peer::Peer;
use crate::world::{World, CLASSES, RETENTION};

const CHUNK: usize = 512 << 10;
const LANE: Bytes32 = Bytes32::ZERO;

fn hashed(bytes: Vec<u8>) -> Hashed {
    Hashed { hash: Bytes32(Sha256::digest(&bytes).into()), bytes }
}

/// A file whose chunks repeat `fill` and their index.
pub struct File {
    pub size: usize,
    pub fill: &'static str,
}

impl File {
    fn chunk(&self, index: u32) -> Hashed {
        let length = (self.size - usize::try_from(index).unwrap() * CHUNK).min(CHUNK) + 16;
        let text = format!("{} {index} ", self.fill);
        hashed(text.repeat(length / text.len() + 1).as_bytes()[..length].to_vec())
    }

    fn manifest(&self) -> Hashed {
        let hashes = (0..).take(self.size.div_ceil(CHUNK).max(1)).flat_map(|index| self.chunk(index).hash.0);
        hashed([1].into_iter().chain(u64::try_from(self.size).unwrap().to_be_bytes()).chain(hashes).collect())
    }

    pub fn id(&self) -> Bytes32 {
        self.manifest().hash
    }

    pub fn begin(&self, world: &World, caller: &AdmittedGrant) -> Result<Vec<u32>, Denied> {
        files::begin(&world.exchange(caller.grant.stream_id).env, caller, LANE, self.manifest(), None)
    }

    pub fn put(&self, world: &World, caller: &AdmittedGrant, index: u32) -> Result<(), Denied> {
        let env = &world.exchange(caller.grant.stream_id).env;
        files::put_chunk(env, &caller.grant, self.id(), index, &self.chunk(index))
    }

    pub fn get(&self, world: &World, caller: &AdmittedGrant, index: u32) -> Result<Vec<u8>, Denied> {
        files::get(&world.exchange(caller.grant.stream_id).env, &caller.grant, self.id(), Some(index))
    }
}

fn used(world: &World, id: Bytes32) -> u64 {
    world.exchange(id).usage().unwrap().file_bytes
}

#[tokio::test(start_paused = true)]
async fn an_upload_resumes_after_a_restart_and_takes_only_its_own_chunks() {
    for class in CLASSES {
        let mut world = World::new();
        let id = world.create(1, class).await;
        let (alice, file) = (world.admit(id, 2, &[Append, Replay]), File { size: CHUNK + 5, fill: "a" });
        assert_eq!(file.begin(&world, &alice).unwrap(), [0, 1]);
        file.put(&world, &alice, 1).unwrap();
        assert!(matches!(file.get(&world, &alice, 1), Err(Denied::NoFile)), "it is incomplete");
        world.stop().await;
        world.start();
        let (env, other) = (&world.exchange(id).env, File { size: CHUNK + 5, fill: "b" });
        for (index, chunk) in [(0, other.chunk(0)), (0, file.chunk(1)), (2, file.chunk(1))] {
            assert!(matches!(files::put_chunk(env, &alice.grant, file.id(), index, &chunk), Err(Denied::Malformed(_))));
        }
        assert_eq!(file.begin(&world, &alice).unwrap(), [0]);
        file.put(&world, &alice, 0).unwrap();
        file.put(&world, &alice, 0).unwrap();
        assert!(file.begin(&world, &alice).unwrap().is_empty());
        assert_eq!(file.get(&world, &alice, 1).unwrap(), file.chunk(1).bytes);
    }
}

#[tokio::test(start_paused = true)]
async fn a_malformed_or_oversized_manifest_is_refused() {
    let world = World::new();
    let id = world.create(1, Fast).await;
    let (alice, env) = (world.admit(id, 2, &[Append]), &world.exchange(id).env);
    let manifest =
        |version: u8, size: u64, hashes: usize| [&[version][..], &size.to_be_bytes(), &vec![0; 32 * hashes]].concat();
    for bytes in [
        vec![],
        manifest(2, 1, 1),
        manifest(1, 0, 0),
        manifest(1, 1, 2),
        manifest(1, (256 << 20) + 1, 513),
        manifest(1, u64::MAX, 1),
    ] {
        assert!(matches!(files::begin(env, &alice, LANE, hashed(bytes), None), Err(Denied::Malformed(_))));
    }
    assert_eq!(used(&world, id), 0);
}

#[tokio::test(start_paused = true)]
async fn an_abandoned_upload_expires_whichever_way_the_clock_has_stepped() {
    let day_ms = i64::try_from(UPLOAD_MS).unwrap();
    for step_ms in [0, -365 * day_ms] {
        let world = World::new();
        let id = world.create(1, Fast).await;
        let alice = world.admit(id, 2, &[Append, Replay]);
        let (whole, abandoned) = (File { size: 1, fill: "a" }, File { size: CHUNK + 1, fill: "b" });
        whole.begin(&world, &alice).unwrap();
        whole.put(&world, &alice, 0).unwrap();
        let before = used(&world, id);
        abandoned.begin(&world, &alice).unwrap();
        abandoned.put(&world, &alice, 1).unwrap();
        for (step_ms, is_kept) in [(step_ms, true), (day_ms / 2, true), (day_ms / 2, false)] {
            world.step_clock(step_ms);
            sleep(RETENTION / 4).await;
            assert_eq!(used(&world, id) > before, is_kept);
        }
        assert!(matches!(abandoned.put(&world, &alice, 0), Err(Denied::NoFile)));
        assert!(whole.get(&world, &alice, 0).is_ok());
    }
}

#[tokio::test(start_paused = true)]
async fn a_member_has_a_share_and_only_a_moderator_reaches_the_files_of_others() {
    let world = World::new();
    let id = world.create(1, Fast).await;
    let env = &world.exchange(id).env;
    let [alice, bob] = [2, 3].map(|seed| world.admit(id, seed, &[Append, LaneAdmin]));
    // A share applies once a second member has opened a session.
    Peer::connect_as(&world, &world.exchange(id), LaneScope::Any, 3).await;
    let (large, more) = (File { size: 14 * CHUNK, fill: "a" }, File { size: 4 * CHUNK, fill: "b" });
    large.begin(&world, &alice).unwrap();
    assert!(matches!(more.begin(&world, &alice), Err(Denied::Full(_))));
    more.begin(&world, &bob).unwrap();
    assert!(matches!(files::delete(env, &bob, large.id()), Err(Denied::Forbidden(_))));
    assert!(matches!(files::begin(env, &bob, LANE, more.manifest(), Some(alice.member())), Err(Denied::Forbidden(_))));
    files::delete(env, &alice, large.id()).unwrap();
    files::delete(env, &world.admit(id, 4, &[LaneAdmin, GroupAdmin]), more.id()).unwrap();
    assert_eq!(used(&world, id), 0);
}

#[tokio::test(start_paused = true)]
async fn many_files_are_listed_in_pages_and_leave_the_disk_with_their_lane() {
    let world = World::new();
    let id = world.create(1, Fast).await;
    let (alice, exchange, lane) = (world.admit(id, 2, &[Append, Replay]), world.exchange(id), Bytes32([7; 32]));
    exchange.lanes.preset(&id, [lane].into_iter()).unwrap();
    for size in 0..600 {
        let (file, lane) =
            if size % 2 == 0 { (File { size, fill: "doomed" }, lane) } else { (File { size, fill: "kept" }, LANE) };
        files::begin(&exchange.env, &alice, lane, file.manifest(), None).unwrap();
        file.put(&world, &alice, 0).unwrap();
    }
    let count = || {
        let (mut after, mut count) = (None, 0);
        loop {
            let page = serde_json::to_value(files::list(&exchange.env, &alice.grant, after).unwrap()).unwrap();
            count += page["files"].as_array().unwrap().len();
            let Some(next) = page["next"].as_str() else { return count };
            after = Some(remuda_provider::http::bytes32(next).unwrap());
        }
    };
    assert_eq!(count(), 600);
    exchange.erase(vec![order(id, lane, Target::Through(StreamPoint::START))]).await.unwrap();
    assert_eq!((count(), world.volume.contains(b"doomed"), world.volume.contains(b"kept 0")), (300, false, true));
}

#[tokio::test(start_paused = true)]
async fn an_order_erases_a_file_of_its_lane_for_good() {
    let world = World::new();
    let id = world.create(1, Fast).await;
    let (alice, exchange) = (world.admit(id, 2, &[Append, Replay]), world.exchange(id));
    let file = File { size: 100, fill: "doomed" };
    file.begin(&world, &alice).unwrap();
    file.put(&world, &alice, 0).unwrap();
    let erase = |lane| exchange.erase(vec![order(id, lane, Target::Files(List::new(vec![file.id()]).unwrap()))]);
    erase(Bytes32([7; 32])).await.unwrap();
    assert!(file.get(&world, &alice, 0).is_ok());
    erase(LANE).await.unwrap();
    assert!(matches!(file.get(&world, &alice, 0), Err(Denied::DeletedFile)));
    assert!(matches!(file.begin(&world, &alice), Err(Denied::DeletedFile)));
    assert_eq!((used(&world, id), world.volume.contains(b"doomed")), (0, false));
}
