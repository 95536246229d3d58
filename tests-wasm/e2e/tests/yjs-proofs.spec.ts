/** Lies in several unsigned fields at once. None of them may make an incomplete document `proven`. */
import type { Remuda } from "remuda";
import { moveDocument } from "remuda/admin";
import { lanesOf, type ProviderOptions, type RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { split } from "../../../pkg/dist/documents/message.js";
import { startHosted } from "../support/hosted.js";
import { gate, startDocuments, textOf } from "../support/hosted-documents.js";
import { expect, test } from "../support/programs.js";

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

test("a proof does not cover the batches that the index supplied after it began", async ({ programs }) => {
  const { author, reader, open, type, fill } = await startDocuments(programs);
  const written = open(author, "page");
  await type(written, "first");
  await fill();

  const [deliver, proofs] = [reader.worker.deliver.bind(reader.worker), holdProofs(reader)];
  let [isStalled, firstBatch] = [false, ""];
  reader.worker.deliver = (event) => (isStalled && event.type === "followed") || deliver(event);
  // The index never admits a later batch than in its first answer.
  falsify(reader, { heads: ({ lanes }) => lanes.map((head) => (head.last = firstBatch ||= head.last)) });
  const deceived = open(reader, "page", INDEX_ONLY);
  await proofs.began;

  isStalled = true;
  await type(written, ", left out");
  await fill();
  deceived.disconnect();
  deceived.connect();
  await expect.poll(() => deceived.synced).toBe(true);
  expect([textOf(deceived), deceived.completeness]).toEqual(["first", "indexed"]);

  isStalled = false;
  proofs.resume();
  expect([await deceived.whenProven(), textOf(deceived)]).toEqual(["proven", "first, left out"]);
});

test("batches from the index are not proven when the provider withholds its head", async ({ programs }) => {
  const { reader, open, mark } = await startDocuments(programs);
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
  test(`a stream that seems to begin after a restart is proven with its ${earlier.length} earlier edits`, async ({
    programs,
  }) => {
    const { author, reader, open, mark, restart } = await startDocuments(programs);
    for (const name of earlier) await mark(name);
    await expect.poll(() => author.status.connection).toBe("open");
    await restart();
    let isBeforeEdit = true;
    falsify(reader, {
      heads(heads) {
        if (!isBeforeEdit) return;
        Object.assign(heads, { checkpoint: null, replayFrom: "", transitions: [] });
        for (const head of heads.lanes) head.last = head.snapshot = "";
      },
    });
    const page = open(reader, "page", INDEX_ONLY);
    await expect.poll(() => page.synced && page.epoch).toBe(1n);
    isBeforeEdit = false;
    await mark("shown");
    await expect.poll(() => marksOf(page)).toContain("shown");
    expect([await page.whenProven(), marksOf(page)]).toEqual(["proven", [...earlier, "shown"]]);
  });
}

test("a lane's head without its last batch proves nothing", async ({ programs }) => {
  const { reader, open, mark, fill } = await startDocuments(programs);
  await mark("left out");
  await fill();
  falsify(reader, { heads: ({ lanes }) => lanes.map((head) => delete head.last) });
  const deceived = open(reader, "page", INDEX_ONLY);
  await deceived.whenSynced;
  expect([deceived.completeness, marksOf(deceived)]).toEqual(["indexed", []]);
  expect([await deceived.whenProven(), marksOf(deceived)]).toEqual(["proven", ["left out"]]);
});

test("the proof finds the hidden first part of an update that ends after its stretch", async ({ programs }) => {
  const { author, reader, open, mark, fill } = await startDocuments(programs);
  await mark("first");
  const [{ document: lane }, source] = [await lanesOf(author, "page"), new Y.Doc()];
  source.getMap("marks").set("in two parts", true);
  const update = Y.encodeStateAsUpdate(source);
  const parts = split(update, update.length - 1);
  const append = async (payload: Uint8Array) => (await author.append({ lane, payload })).durable;
  await append(parts[0]);
  await fill();

  const proofs = holdProofs(reader);
  falsify(reader, { heads: ({ lanes }) => lanes.map((head) => (head.last = "")) });
  const deceived = open(reader, "page", INDEX_ONLY);
  await proofs.began;
  const { sequence } = await append(parts[1]);
  await expect.poll(() => deceived.durable.sequence >= sequence).toBe(true);
  proofs.resume();
  expect([await deceived.whenProven(), marksOf(deceived)]).toEqual(["proven", ["first", "in two parts"]]);
});

test("rows are not proven after another tab has deleted their base for a rollback", async ({ programs }) => {
  const { reader, open, mark } = await startDocuments(programs);
  const kept = open(reader, "page", INDEX_ONLY);
  await kept.whenSynced;
  await mark("first");
  await expect.poll(() => [marksOf(kept), kept.completeness]).toEqual([["first"], "proven"]);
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
  await expect.poll(() => marksOf(kept)).toEqual(["first", "second"]);
  const next = open(reader, "page", { ...INDEX_ONLY, connect: false });
  await next.whenLoaded;
  expect([code, next.completeness]).toEqual(["client/stream-rolled-back", "indexed"]);
});

test("a document that is moved into another is proven only with the edits that the target hid", async ({
  programs,
}) => {
  const { author, reader, open, type, fill } = await startDocuments(programs);
  const old = await startHosted(programs, { state: `${programs.folder}/old-state` }, [], "old");
  const from = await programs.own(old.admin.connect());
  await type(open(from, "page"), "moved");
  const hidden = open(author, "page", INDEX_ONLY);
  hidden.doc.getMap("marks").set("left out", true);
  await hidden.whenDurable();
  hidden.disconnect();
  await fill();

  const { checkpoint } = await author.worker.call("heads", [{ lanes: [] }]);
  falsify(author, {
    heads: ({ lanes }) => lanes.filter(({ last }) => last <= checkpoint.place).map((head) => (head.last = "")),
    history: (page) => (page.batches = page.batches.filter(({ end }) => end.place > checkpoint.place)),
  });
  await moveDocument({ from, to: author, document: "page" });
  const copy = open(reader, "page");
  expect([await copy.whenProven(), textOf(copy), marksOf(copy)]).toEqual(["proven", "moved", ["left out"]]);
});
