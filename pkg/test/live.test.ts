import { describe, expect, test } from "vitest";
import type { ItemSource } from "../src/runtime/items.js";
import { LiveIterator, MOST_PAINTED, Paint } from "../src/cbqs/page/live.js";
import type { LiveItem } from "../src/cbqs/page/live.js";
import type { PushListener } from "../src/runtime/pushed.js";
import { TailIterator } from "../src/cbqs/page/tail.js";
import type { Boundary, Item, PaintedRecord, TransitionItem } from "../src/cbqs/types.js";
import { settle } from "./stepped-clock.js";

function record(item: bigint, bytes = 1): Item {
  return {
    kind: "record",
    item,
    record: "application",
    encryptionGeneration: 0n,
    sealed: null,
    brokerEpoch: 0n,
    sequence: item - 1n,
    checkpoint: "33".repeat(32),
    lane: "11".repeat(32),
    messageId: item.toString(16).padStart(64, "0"),
    position: "0".repeat(52),
    createdAtMs: 1n,
    expiresAtMs: 2n,
    payload: new Uint8Array(bytes),
    assurance: "lane-set",
  };
}

const message = (sequence: bigint) => (sequence + 1n).toString(16).padStart(64, "0");

function painted(sequence: bigint, brokerEpoch = 0n): PaintedRecord {
  const { kind: _, item: __, checkpoint: ___, assurance: ____, ...fields } = record(sequence + 1n) as Extract<Item, { kind: "record" }>;
  return { ...fields, kind: "painted-record", brokerEpoch, sequence, messageId: message(sequence), assurance: "none" };
}

function transition(item: bigint, kind: "clean" | "void", toEpoch: bigint): TransitionItem {
  const digest = "55".repeat(32);
  return {
    kind: "transition", item, transition: kind, fromEpoch: toEpoch - 1n, toEpoch, digest,
    lastDurableCheckpoint: digest, lastDurableSequence: 0n, lastProvisionalSequence: null, assurance: "transition",
  };
}

/** A stream: what is stored of it, and what comes before that. */
class Stream {
  readonly rows: Item[] = [];
  listener: PushListener<PaintedRecord> | null = null;
  reached: Boundary | null = null;
  held = 0;
  isClosed = false;
  readonly #watchers = new Set<() => void>();

  live(after = 0n, signal?: AbortSignal): LiveIterator {
    const held = { acquire: async () => (this.held++, "k"), release: () => void this.held-- };
    const source: ItemSource = {
      ...held,
      read: async (_, from) => this.rows.filter(({ item }) => item > from).slice(0, 2),
      watch: (_, changed) => (this.#watchers.add(changed), () => this.#watchers.delete(changed)),
      failure: () => null,
      isClosed: () => this.isClosed,
    };
    const tail = new TailIterator({ ...held, listen: (_, listener) => ((this.listener = listener), () => (this.listener = null)) }, signal);
    return new LiveIterator(source, async () => this.reached, tail, after, signal);
  }

  /** Commits items, up to a place. */
  commit(items: Item[], brokerEpoch = 0n, sequence: bigint | null = null): void {
    this.rows.push(...items);
    const last = items.at(-1);
    const reached = sequence ?? (last?.kind === "record" ? last.sequence : null);
    const lastItem = this.rows.at(-1)?.item ?? 0n;
    this.reached = { brokerEpoch, sequence: reached, checkpoint: null, lastItem, revision: 1n, anchor: "provider" };
    for (const changed of [...this.#watchers]) changed();
  }
}

const short = (item: LiveItem | undefined) => {
  if (!item) return "end";
  const place = "sequence" in item ? ` ${item.sequence}` : "";
  return `${item.kind}${place}${item.kind === "withdrawn-record" ? ` ${item.reason}` : ""}`;
};

/** Iterates until it is left, and keeps what came. */
function follow(live: LiveIterator): string[] {
  const came: string[] = [];
  void (async () => {
    for await (const item of live) came.push(short(item));
    came.push("end");
  })().catch((thrown) => came.push(String(thrown)));
  return came;
}

describe("painted, then confirmed", () => {
  test("each record is shown at once, and once more with its proof", async () => {
    const stream = new Stream();
    const came = follow(stream.live());
    await settle();
    for (const sequence of [0n, 1n, 2n]) stream.listener!.pushed(painted(sequence));
    await settle();
    stream.commit([record(1n), record(2n), record(3n)]);
    await settle();
    expect(came).toEqual(["painted-record 0", "painted-record 1", "painted-record 2", "record 0", "record 1", "record 2"]);
  });

  test("what is confirmed first is not painted, nor what came before `after`", async () => {
    const stream = new Stream();
    stream.commit([record(1n), record(2n), record(3n)]);
    const came = follow(stream.live(2n));
    await settle();
    for (const sequence of [0n, 1n, 2n, 3n]) stream.listener!.pushed(painted(sequence));
    await settle();
    expect(came).toEqual(["record 2", "painted-record 3"]);
  });

  test("a void withdraws what was not durable, and what came of the next epoch stays", async () => {
    const stream = new Stream();
    const came = follow(stream.live());
    await settle();
    for (const record of [painted(0n), painted(1n), painted(0n, 1n)]) stream.listener!.pushed(record);
    stream.commit([record(1n)]);
    await settle();
    stream.commit([transition(2n, "void", 1n)], 1n);
    await settle();
    expect(came.filter((line) => line.startsWith("withdrawn"))).toEqual(["withdrawn-record 1 void"]);
    expect(came.at(-1)).toBe("transition");
  });

  test("a clean transition withdraws later painted records as unconfirmed", async () => {
    const stream = new Stream();
    const came = follow(stream.live());
    await settle();
    for (const record of [painted(0n), painted(1n)]) stream.listener!.pushed(record);
    stream.commit([record(1n)]);
    await settle();
    stream.commit([transition(2n, "clean", 1n)], 1n);
    await expect.poll(() => came.filter((line) => line.startsWith("withdrawn"))).toEqual(["withdrawn-record 1 unconfirmed"]);
  });

  test("what the verified history went past is withdrawn, also where nothing is stored for it", async () => {
    const stream = new Stream();
    const came = follow(stream.live());
    await settle();
    for (const sequence of [0n, 1n, 2n]) stream.listener!.pushed(painted(sequence));
    await settle();
    stream.commit([record(2n)]);
    await settle();
    expect(came.slice(3)).toEqual(["withdrawn-record 0 unconfirmed", "record 1"]);
    stream.commit([], 0n, 7n);
    await settle();
    expect(came.slice(5)).toEqual(["withdrawn-record 2 unconfirmed"]);
  });

  test("another message in its place is no confirmation", () => {
    const paint = new Paint();
    paint.add({ ...painted(0n), messageId: "ff".repeat(32) });
    expect(paint.decide(record(1n))).toMatchObject([{ sequence: 0n, messageId: "ff".repeat(32), reason: "unconfirmed" }]);
  });

  test("the same message in its place of a later epoch is no confirmation", () => {
    const paint = new Paint();
    paint.add(painted(0n));
    const again = { ...(record(1n) as Extract<Item, { kind: "record" }>), brokerEpoch: 1n, messageId: message(0n) };
    expect(paint.decide(again)).toMatchObject([{ brokerEpoch: 0n, sequence: 0n, reason: "unconfirmed" }]);
  });

  test("paints no more than it can withdraw", () => {
    const paint = new Paint();
    const shown = Array.from({ length: MOST_PAINTED + 1 }, (_, sequence) => paint.add(painted(BigInt(sequence))));
    expect(shown.indexOf(false)).toBe(MOST_PAINTED);
    expect(paint.add(painted(0n)), "none comes twice").toBe(false);
  });

  test("lets go of both when it is left, closed or aborted", async () => {
    const stream = new Stream();
    const live = stream.live();
    const first = live.next();
    await settle();
    expect(stream.held).toBe(2);
    await live.return();
    expect([await first, stream.held, stream.listener]).toEqual([{ done: true, value: undefined }, 0, null]);

    const abort = new AbortController();
    const aborted = follow(stream.live(0n, abort.signal));
    await settle();
    abort.abort(new Error("enough"));
    await settle();
    expect([aborted, stream.held]).toEqual([["Error: enough"], 0]);

    const closed = follow(stream.live());
    await settle();
    stream.listener!.ended(null);
    await settle();
    expect([closed, stream.held]).toEqual([["end"], 0]);
  });
});
