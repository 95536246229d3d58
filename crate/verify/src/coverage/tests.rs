//! Every history of up to six batches in two epochs, with every fork, floor, snapshot and omission.

use alloc::vec;
use alloc::vec::Vec;

use remuda_wire::range::StreamPoint;
use remuda_wire::Bytes32;

use super::{Coverage, Floor, LaneReader, Link, Mark, Point, Request, Step, Verdict};

/// Six batches take ten times as long as five, so only `cargo xtask test --full` has them.
fn max_batches() -> u8 {
    extern crate std;
    5 + u8::from(std::env::var_os("REMUDA_FULL").is_some_and(|it| it == "1"))
}

/// Extends `prefix` to `length` batches of one record. The batch `restart` is the first of the second epoch.
fn history(prefix: &[Link], name: u8, length: u8, restart: u8) -> Vec<Link> {
    let mut links = prefix.to_vec();
    for index in (0..length).skip(prefix.len()) {
        let previous = links.last().map_or(Point::START, |link| link.end);
        let first =
            if index == restart { StreamPoint { broker_epoch: 1, next_sequence: 0 } } else { previous.position };
        let end = Point { position: first.next(), digest: Bytes32([name + index; 32]) };
        links.push(Link { previous: Some(previous.digest), start: previous.position, end });
    }
    links
}

fn histories() -> impl Iterator<Item = Vec<Link>> {
    (1..=max_batches()).flat_map(|length| (0..=length).map(move |restart| history(&[], 0x10, length, restart)))
}

/// The batches of each second history after its fork. It may restart at another batch than the first one.
fn branches(own: &[Link]) -> Vec<Vec<Link>> {
    let length = u8::try_from(own.len()).unwrap();
    let mut all = Vec::new();
    for fork in 0..length {
        let prefix = &own[..fork.into()];
        let has_restarted = prefix.last().is_some_and(|link| link.end.position.broker_epoch == 1);
        for restart in if has_restarted { length..=length } else { fork..=length } {
            all.push(history(prefix, 0x20, length, restart).split_off(fork.into()));
        }
    }
    all
}

fn subsets(links: &[Link]) -> impl Iterator<Item = Vec<Link>> + '_ {
    (0..1_u32 << links.len())
        .map(move |mask| (0..).zip(links).filter(|(bit, _)| mask >> bit & 1 == 1).map(|(_, link)| *link).collect())
}

fn prefixes(links: &[Link]) -> impl Iterator<Item = &[Link]> {
    (0..=links.len()).map(|count| &links[..count])
}

fn end_of(links: &[Link]) -> Point {
    links.last().map_or(Point::START, |link| link.end)
}

fn coverage(links: &[Link], floor: Option<StreamPoint>, base: Point) -> Coverage {
    let mut coverage = Coverage::default();
    links.iter().for_each(|link| coverage.add_batch(*link));
    floor.into_iter().for_each(|floor| coverage.add_floor(Floor(floor)));
    coverage.bases.push(base);
    coverage
}

/// The model counts records: those that the snapshot holds, and those that were delivered.
fn lacking<'a>(own: &'a [Link], given: &'a [Link], base: Point) -> impl Iterator<Item = &'a Link> {
    let covered = own.iter().position(|link| link.end == base).map_or(0, |index| index + 1);
    own[covered..].iter().filter(|link| !given.contains(link))
}

#[test]
fn a_verdict_matches_the_records_that_the_reader_has() {
    let mut counts = [0_u32; 4];
    for own in histories() {
        let goal = end_of(&own);
        for branch in branches(&own) {
            let floors = [None].into_iter().chain(own.iter().map(|link| Some(link.end.position)));
            // The snapshot is missing, at any point of this history, or from the other one.
            let bases: Vec<_> = prefixes(&own).map(end_of).chain([branch[0].end]).collect();
            for (floor, kept) in floors.flat_map(|floor| subsets(&own).map(move |kept| (floor, kept))) {
                for (foreign, &base) in prefixes(&branch).flat_map(|it| bases.iter().map(move |base| (it, base))) {
                    let given = [&kept, foreign].concat();
                    let verdict = coverage(&given, floor, base).verdict(goal);
                    let last_lacking = lacking(&own, &given, base).last();
                    let is_expired = |link: &Link| Some(link.end.position) <= floor;
                    assert_eq!(verdict == Verdict::Proven, last_lacking.is_none(), "{given:?} {base:?}");
                    assert_eq!(
                        verdict == Verdict::Expired,
                        last_lacking.is_some_and(is_expired),
                        "{given:?} {floor:?}"
                    );
                    counts[match verdict {
                        Verdict::Proven => 0,
                        Verdict::Expired => 1,
                        Verdict::Pending { .. } => 2,
                        Verdict::Forked | Verdict::Mixed => {
                            assert!(!foreign.is_empty() || base == branch[0].end, "one history is accused: {given:?}");
                            3
                        }
                    }] += 1;
                }
            }
        }
    }
    assert!(counts.iter().all(|count| *count > 10_000), "{counts:?}");
}

fn permutations(links: &[Link]) -> Vec<Vec<Link>> {
    let Some((last, rest)) = links.split_last() else { return vec![Vec::new()] };
    let insert = |order: Vec<Link>| (0..=order.len()).map(move |at| [&order[..at], &[*last], &order[at..]].concat());
    permutations(rest).into_iter().flat_map(insert).collect()
}

#[test]
fn the_order_of_answers_changes_no_verdict() {
    for own in histories() {
        for branch in branches(&own) {
            // Each batch comes from either history.
            for replaced in subsets(&branch) {
                let fork = own.len() - branch.len();
                let mut given = own.clone();
                for (index, link) in branch.iter().enumerate().filter(|(_, link)| replaced.contains(link)) {
                    given[fork + index] = *link;
                }
                let expected = coverage(&given, None, Point::START).verdict(end_of(&own));
                for order in permutations(&given) {
                    assert_eq!(coverage(&order, None, Point::START).verdict(end_of(&own)), expected, "{order:?}");
                }
            }
        }
    }
}

#[test]
fn a_copy_is_proven_only_if_its_inputs_and_the_later_answers_have_every_record() {
    for own in histories() {
        let goal = end_of(&own);
        for branch in branches(&own) {
            let second = [&own[..own.len() - branch.len()], &branch].concat();
            for (first, floor) in prefixes(&own).chain(prefixes(&second)).flat_map(|first| {
                prefixes(first).map(|gone| (&first[gone.len()..], gone.last().map(|link| link.end.position)))
            }) {
                let original = coverage(first, floor, Point::START).verdict(goal);
                let mark = original.mark(goal).unwrap_or(Mark { proven: Point::START, is_unprovable: false });
                for later in subsets(&own) {
                    let mut copy = coverage(&later, None, Point::START);
                    copy.add_snapshot(goal, mark);
                    if copy.verdict(goal) == Verdict::Proven {
                        assert_ne!(original, Verdict::Expired);
                        assert_eq!(lacking(&own, &[first, &later].concat(), Point::START).next(), None);
                    }
                }
            }
        }
    }
}

#[test]
fn content_from_a_second_history_is_found() {
    for own in histories() {
        let goal = end_of(&own);
        for link in branches(&own).concat().iter().chain(&own).filter(|link| link.end.position <= goal.position) {
            let mut coverage = coverage(&own, None, Point::START);
            coverage.add_claimed(link.end);
            assert_eq!(coverage.verdict(goal), if own.contains(link) { Verdict::Proven } else { Verdict::Mixed });
        }
    }
}

#[test]
fn an_unreadable_batch_prevents_a_proof_unless_a_snapshot_covers_it() {
    for own in histories() {
        for (index, link) in own.iter().enumerate() {
            for covered in prefixes(&own) {
                let mut coverage = coverage(&own, None, end_of(covered));
                coverage.add_unreadable(link.end);
                let expected = if index < covered.len() { Verdict::Proven } else { Verdict::Expired };
                assert_eq!(coverage.verdict(end_of(&own)), expected);
            }
        }
    }
}

#[test]
fn a_mark_beyond_its_snapshot_proves_nothing() {
    let own = history(&[], 0x10, 3, 3);
    let mut coverage = Coverage::default();
    coverage.add_snapshot(own[0].end, Mark { proven: own[2].end, is_unprovable: false });
    assert_eq!(coverage.verdict(own[2].end), Verdict::Pending { after: Point::START, is_unprovable: false });
}

#[test]
fn one_replay_from_the_readers_request_proves_every_lane() {
    for own in histories() {
        for (one, other) in prefixes(&own).flat_map(|one| prefixes(&own).map(move |other| (one, other))) {
            let mut reader = LaneReader::default();
            for base in [one, other] {
                reader.add_lane(coverage(&[], None, end_of(base)), end_of(&own), end_of(base).position);
            }
            let known = one.len().min(other.len());
            let request = Request { after: end_of(&own[..known]), through: end_of(&own).position };
            assert_eq!(reader.clone().finish().1, (known < own.len()).then_some(request));
            own[known..].iter().for_each(|link| reader.take(Step::import(&Step::Batch(*link).export()).unwrap()));
            assert_eq!(reader.finish(), (vec![Verdict::Proven; 2], None));
        }
    }
}

#[test]
fn batches_that_a_lane_skips_for_a_mark_of_another_history_prove_nothing() {
    for own in histories() {
        let goal = end_of(&own);
        for foreign in branches(&own).concat().iter().filter(|link| link.end.position <= goal.position) {
            let mut reader = LaneReader::default();
            reader.add_lane(coverage(&[], None, foreign.end), goal, foreign.end.position);
            own.iter().for_each(|link| reader.take(Step::Batch(*link)));
            // A mark before the first batch makes the lane skip none.
            let takes_all = foreign.end.position < own[0].end.position;
            assert_eq!(reader.finish().0 == [Verdict::Proven], takes_all);
        }
    }
}

#[test]
fn joining_links_changes_no_verdict() {
    for own in histories() {
        let points: Vec<Point> = own.iter().chain(&branches(&own).concat()).map(|link| link.end).collect();
        for (base, goal) in prefixes(&own).flat_map(|base| prefixes(&own).map(move |goal| (base, goal))) {
            for (point, is_claimed) in points.iter().flat_map(|point| [(*point, true), (*point, false)]) {
                let mut lane = coverage(&[], None, end_of(base));
                if is_claimed {
                    lane.add_claimed(point);
                } else {
                    lane.add_unreadable(point);
                }
                let mut reader = LaneReader::default();
                reader.add_lane(lane.clone(), end_of(goal), StreamPoint::START);
                for link in &own {
                    reader.take(Step::Batch(*link));
                    lane.add_batch(*link);
                }
                assert_eq!(reader.finish().0, [lane.verdict(end_of(goal))]);
            }
        }
    }
}

#[test]
fn no_proof_passes_a_skipped_batch() {
    for own in histories() {
        for (skipped, goal) in own.iter().flat_map(|one| own.iter().map(move |other| (one.end, other.end))) {
            let (mut reader, mut coverage) = (LaneReader::default(), Coverage::default());
            coverage.add_skipped(skipped);
            reader.add_lane(coverage, goal, StreamPoint::START);
            for link in &own {
                reader.take(Step::Batch(*link));
            }
            match reader.finish().0[0] {
                Verdict::Pending { after, .. } => assert!(after.position < skipped.position),
                verdict => assert_eq!((verdict, goal.position < skipped.position), (Verdict::Proven, true)),
            }
        }
    }
}
