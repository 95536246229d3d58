/** Documents catch up side by side, and a catch-up that overlaps other work claims no more than it knows. */
import type { Remuda } from "remuda";
import { httpSnapshotStore, type ProviderOptions, RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { startHosted } from "../support/hosted.js";
import { expect, type Programs, test } from "../support/programs.js";

/** Without a snapshot, a catch-up rests on the index. Nothing unverified is shown. */
const INDEX_ONLY: ProviderOptions = { paint: false, snapshots: { get: async () => null, put: async () => {} } };

const textOf = ({ doc }: RemudaProvider): string => doc.getText().toJSON();

const marksOf = ({ doc }: RemudaProvider): string[] => [...doc.getMap().keys()].sort();

/** Changes the provider's answers after the worker has checked their signatures. */
function falsify({ worker }: Remuda, lies: Record<string, (answer) => unknown>): void {
  const call = worker.call.bind(worker);
  worker.call = async (method, ...rest) => {
    const answer = await call(method, ...rest);
    lies[method]?.(answer);
    return answer;
  };
}

function gate(): { opened: Promise<void>; open(): void } {
  let open: () => void;
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { opened, open };
}

async function start(programs: Programs) {
  const team = await startHosted(programs);
  const [author, reader] = [await team.join("author"), await team.join("reader")];
  const open = (remuda: Remuda, room: string, options?: ProviderOptions): RemudaProvider => {
    const doc = new Y.Doc();
    programs.cleanups.push(() => doc.destroy());
    return new RemudaProvider(remuda, room, doc, { presence: false, ...options });
  };
  const type = (provider: RemudaProvider, words: string): Promise<void> => {
    provider.doc.getText().insert(textOf(provider).length, words);
    return provider.whenDurable();
  };
  /** Puts every reader too far behind for a replay. */
  const fill = async (): Promise<void> => {
    const filler = Array.from({ length: 300 }, () => author.append({ lane: "other", payload: "x", ordered: false }));
    await Promise.all((await Promise.all(filler)).map((ticket) => ticket.durable));
  };
  /** A document of the reader whose snapshot arrives after `finish`. */
  const openSlowly = (room: string) => {
    const [store, download, asked] = [httpSnapshotStore(reader), gate(), gate()];
    const get = async (lane: string) => {
      const file = await store.get(lane);
      asked.open();
      return download.opened.then(() => file);
    };
    return { slow: open(reader, room, { snapshots: { ...store, get } }), asked: asked.opened, finish: download.open };
  };
  /** Each of these edits can be applied without the others. */
  const mark = async (name: string): Promise<void> => {
    const provider = open(author, "page");
    provider.doc.getMap().set(name, true);
    await provider.whenDurable();
  };
  const restart = (): Promise<unknown> => team.host.end().then(() => team.host.start());
  return { author, reader, open, type, fill, openSlowly, mark, restart };
}

for (const count of [1, 40]) {
  test(`a slow download holds up neither the ${count} opened with it nor a later document`, async ({ programs }) => {
    const { author, reader, open, type, fill, openSlowly } = await start(programs);
    const [large, small] = [open(author, "large"), open(author, "small 0")];
    await Promise.all([type(large, "large"), type(small, "small")]);
    await large.whenArchived();
    await fill();

    const { slow, asked, finish } = openSlowly("large");
    const together = Array.from({ length: count }, (_, index) => open(reader, `small ${index}`));
    await asked;
    await Promise.all(together.map(({ whenSynced }) => whenSynced));
    expect(textOf(together[0])).toBe("small");
    await type(together[0], ", answered");
    const later = open(reader, "later");
    await later.whenSynced;
    await type(later, "saved");
    await type(large, ", meanwhile");
    await expect.poll(() => textOf(small)).toBe("small, answered");
    expect(slow.synced).toBe(false);

    finish();
    await slow.whenSynced;
    await type(large, ", afterwards");
    await expect.poll(() => slow.durableDoc.getText().toJSON()).toBe("large, meanwhile, afterwards");
    expect([slow, later, ...together].filter(({ synced, error }) => !synced || error)).toEqual([]);
  });
}

test("a document that reconnects during its download is synced with the edits from before that", async ({
  programs,
}) => {
  const { author, open, type, fill, openSlowly } = await start(programs);
  const written = open(author, "page");
  await type(written, "first");
  await written.whenArchived();
  await fill();

  const { slow, asked, finish } = openSlowly("page");
  await asked;
  slow.disconnect();
  await type(written, ", second");
  const whenSynced = new Promise((resolve) => slow.once("synced", () => resolve(textOf(slow))));
  slow.connect();
  finish();
  expect(await whenSynced).toBe("first, second");
});

test("a proof does not cover the batches that the index supplied after it began", async ({ programs }) => {
  const { author, reader, open, type, fill } = await start(programs);
  const written = open(author, "page");
  await type(written, "first");
  await fill();

  const { worker } = reader;
  const [call, deliver] = [worker.call.bind(worker), worker.deliver.bind(worker)];
  const [proofBegan, proof] = [gate(), gate()];
  let [isStalled, firstBatch] = [false, ""];
  worker.deliver = (event) => (isStalled && event.type === "followed") || deliver(event);
  worker.call = async (method, args, signal) => {
    if (method === "subscribe" && args[0].from === "start") {
      proofBegan.open();
      await proof.opened;
    }
    const answer = await call(method, args, signal);
    // The index never admits a later batch than in its first answer.
    if (method === "heads") for (const head of answer.lanes) head.last = firstBatch ||= head.last;
    return answer;
  };
  const deceived = open(reader, "page", INDEX_ONLY);
  await proofBegan.opened;

  isStalled = true;
  await type(written, ", left out");
  await fill();
  deceived.disconnect();
  deceived.connect();
  await expect.poll(() => deceived.synced).toBe(true);
  expect([textOf(deceived), deceived.completeness]).toEqual(["first", "indexed"]);

  isStalled = false;
  proof.open();
  expect([await deceived.whenProven(), textOf(deceived)]).toEqual(["proven", "first, left out"]);
});

test("batches from the index are not proven when the provider withholds its head", async ({ programs }) => {
  const { reader, open, mark } = await start(programs);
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
    const { author, reader, open, mark, restart } = await start(programs);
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
