/** Lies in several unsigned fields at once. None of them may make an incomplete document `proven`. */
import type { Remuda } from "remuda";
import type { ProviderOptions, RemudaProvider } from "remuda/yjs";
import { encode, PART } from "../../../pkg/src/documents/message.js";
import { fill, gate, startAuthorAndReader } from "../support/author-and-reader.js";
import { MemoryState } from "../support/team.js";
import { expect, test } from "../support/test.js";

/** Without a snapshot, a catch-up rests on the index. Nothing unverified is shown. */
const INDEX_ONLY: ProviderOptions = { paint: false, snapshots: { get: async () => null, put: async () => {} } };

const marksOf = ({ doc }: RemudaProvider): string[] => [...doc.getMap("marks").keys()].sort();

/** Changes the provider's answers after the worker has checked their signatures. */
function falsify({ worker }: Remuda, lies: Record<string, (answer) => unknown>): void {
  const call = worker.call.bind(worker);
  worker.call = async (method, ...rest) => {
    const answer = await call(method, ...rest);
    lies[method]?.(answer);
    return answer;
  };
}

/** Holds back the client's proofs once they have chosen their stretch. */
function holdProofs({ worker }: Remuda): { began: Promise<void>; resume(): void } {
  const [call, began, resumed] = [worker.call.bind(worker), gate(), gate()];
  worker.call = async (method, args, signal) => {
    if (method === "subscribe" && args[0].from === "start") {
      began.open();
      await resumed.opened;
    }
    return call(method, args, signal);
  };
  return { began: began.opened, resume: resumed.open };
}

test("a proof does not cover the batches that the index supplied after it began", async (world) => {
  const { author, reader, open } = await startAuthorAndReader(world);
  const written = open(author, "page");
  await written.type("first").whenDurable();
  await fill(author);

  const [deliver, proofs] = [reader.worker.deliver.bind(reader.worker), holdProofs(reader)];
  let [isStalled, firstBatch] = [false, ""];
  reader.worker.deliver = (event) => (isStalled && event.type === "followed") || deliver(event);
  // The index never admits a later batch than in its first answer.
  falsify(reader, { heads: ({ lanes }) => lanes.map((head) => (head.last = firstBatch ||= head.last)) });
  const deceived = open(reader, "page", INDEX_ONLY);
  await proofs.began;

  isStalled = true;
  await written.type(", left out").whenDurable();
  await fill(author);
  deceived.disconnect();
  deceived.connect();
  await world.eventually(() => expect(deceived.synced).toBe(true));
  expect([deceived.text, deceived.completeness]).toEqual(["first", "indexed"]);

  isStalled = false;
  proofs.resume();
  expect([await deceived.whenProven(), deceived.text]).toEqual(["proven", "first, left out"]);
});

test("batches from the index are not proven when the provider withholds its head", async (world) => {
  const { reader, open, mark } = await startAuthorAndReader(world);
  await mark("left out");
  await mark("shown");
  falsify(reader, {
    heads: (heads) => Object.assign(heads, { checkpoint: null, replayFrom: "f".repeat(32) }),
    history: ({ batches }) => batches.splice(0, batches.length - 1),
  });
  const deceived = open(reader, "page", INDEX_ONLY);
  expect([await deceived.whenProven(), marksOf(deceived)]).toEqual(["proven", ["left out", "shown"]]);
});

for (const earlier of [[], ["left out"]]) {
  test(`a stream that seems to begin after a restart is proven with its ${earlier.length} earlier edits`, async (world) => {
    const { team, author, reader, open, mark } = await startAuthorAndReader(world);
    for (const name of earlier) await mark(name);
    await world.eventually(() => expect(author.status.connection).toBe("open"));
    team.provider.restart();
    let isBeforeEdit = true;
    falsify(reader, {
      heads(heads) {
        if (!isBeforeEdit) return;
        Object.assign(heads, { checkpoint: null, replayFrom: "", transitions: [] });
        for (const head of heads.lanes) head.last = head.snapshot = "";
      },
    });
    const page = open(reader, "page", INDEX_ONLY);
    await world.eventually(() => expect(page.synced && page.epoch).toBe(1n));
    isBeforeEdit = false;
    await mark("shown");
    await world.eventually(() => expect(marksOf(page)).toContain("shown"));
    expect([await page.whenProven(), marksOf(page)]).toEqual(["proven", [...earlier, "shown"]]);
  });
}

test("a lane's head without its last batch proves nothing", async (world) => {
  const { author, reader, open, mark } = await startAuthorAndReader(world);
  await mark("left out");
  await fill(author);
  falsify(reader, { heads: ({ lanes }) => lanes.map((head) => delete head.last) });
  const deceived = open(reader, "page", INDEX_ONLY);
  await deceived.whenSynced;
  expect([deceived.completeness, marksOf(deceived)]).toEqual(["indexed", []]);
  expect([await deceived.whenProven(), marksOf(deceived)]).toEqual(["proven", ["left out"]]);
});

test("the proof finds the hidden first part of an update that ends after its stretch", async (world) => {
  const { team, author, reader, open, mark } = await startAuthorAndReader(world);
  const { yjs, Y } = team.node.imports;
  await mark("first");
  const [{ document: lane }, source] = [await yjs.lanesOf(author, "page"), new Y.Doc()];
  source.getMap("marks").set("in two parts", true);
  const update = Y.encodeStateAsUpdate(source);
  const parts = [update.subarray(0, -1), update.subarray(-1)].map((bytes, index) => encode(PART, [1, index, 2], bytes));
  const append = async (payload: Uint8Array) => (await author.append({ lane, payload })).durable;
  await append(parts[0]);
  await fill(author);

  const proofs = holdProofs(reader);
  falsify(reader, { heads: ({ lanes }) => lanes.map((head) => (head.last = "")) });
  const deceived = open(reader, "page", INDEX_ONLY);
  await proofs.began;
  const { sequence } = await append(parts[1]);
  await world.eventually(() => expect(deceived.durable.sequence >= sequence).toBe(true));
  proofs.resume();
  expect([await deceived.whenProven(), marksOf(deceived)]).toEqual(["proven", ["first", "in two parts"]]);
});

test("rows are not proven after another tab has deleted their base for a rollback", async (world) => {
  const { reader, open, mark } = await startAuthorAndReader(world);
  const kept = open(reader, "page", INDEX_ONLY);
  await kept.whenSynced;
  await mark("first");
  await world.eventually(() => expect([marksOf(kept), kept.completeness]).toEqual([["first"], "proven"]));
  const deceived = open(reader, "page", { ...INDEX_ONLY, connect: false });
  await deceived.whenLoaded;
  let lies = true;
  falsify(reader, {
    heads(heads) {
      if (!lies) return;
      heads.checkpoint = null;
      for (const head of heads.lanes) head.last = head.snapshot = "";
    },
  });
  deceived.connect();
  const { code } = await new Promise<Error & { code: string }>((resolve) => deceived.once("connection-error", resolve));
  deceived.disconnect();
  lies = false;
  await deceived.whenStored();

  await mark("second");
  await world.eventually(() => expect(marksOf(kept)).toEqual(["first", "second"]));
  const next = open(reader, "page", { ...INDEX_ONLY, connect: false });
  await next.whenLoaded;
  expect([code, next.completeness]).toEqual(["client/stream-rolled-back", "indexed"]);
});

test("a document that is moved into another is proven only with the edits that the target hid", async (world) => {
  const { team, author, reader, open } = await startAuthorAndReader(world);
  const { createStream, moveDocument } = team.node.imports.admin;
  const old = await createStream({ ...team.owner, node: world.provider().url, state: new MemoryState() });
  const from = await old.connect();
  await open(from, "page").type("moved").whenDurable();
  const hidden = open(author, "page", INDEX_ONLY);
  hidden.doc.getMap("marks").set("left out", true);
  await hidden.whenDurable();
  hidden.disconnect();
  await fill(author);

  const { checkpoint } = await author.worker.call("heads", [{ lanes: [] }]);
  falsify(author, {
    heads: ({ lanes }) => lanes.filter(({ last }) => last <= checkpoint.place).map((head) => (head.last = "")),
    history: (page) => (page.batches = page.batches.filter(({ end }) => end.place > checkpoint.place)),
  });
  await moveDocument({ from, to: author, document: "page" });
  const copy = open(reader, "page");
  expect([await copy.whenProven(), copy.text, marksOf(copy)]).toEqual(["proven", "moved", ["left out"]]);
});
