/** Documents in Node.js, on the self-hosted provider. */
import type { Remuda } from "remuda";
import { createStream, migrateStream } from "remuda/admin";
import { httpSnapshotStore, lanesOf, RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { startHosted } from "../support/hosted.js";
import { expect, REMUDA, test } from "../support/programs.js";

test("`remuda keeper` publishes for a removed author, and the document moves to another stream", async ({
  programs,
}) => {
  const kind = { class: "fast", encrypted: true } as const;
  const team = await startHosted(programs, kind);
  const open = async (remuda: Remuda, doc = new Y.Doc()): Promise<RemudaProvider> => {
    programs.cleanups.push(() => doc.destroy());
    const provider = new RemudaProvider(remuda, "page", doc);
    await provider.whenSynced;
    return provider;
  };
  const [author, reader] = [await team.join("author"), await team.join("reader")];
  const written = await open(author);
  written.doc.getText().insert(0, "left behind");
  await written.whenDurable();
  await author.close();
  await team.admin.removeMember("author");

  const { document: lane } = await lanesOf(reader, "page");
  const keeper = await programs.start([...REMUDA, "keeper", team.url, "--interval", "0.2"], /up to date/, {
    REMUDA_TOKEN: "keeper",
  });
  await keeper.end("SIGTERM");
  expect([keeper.output, keeper.child.exitCode]).toEqual([expect.stringContaining(lane), 0]);
  await expect.poll(() => httpSnapshotStore(reader).get(lane).catch(String)).toBeInstanceOf(Uint8Array);

  const to = await createStream({ ...team.owner, ...kind, name: "next" });
  await migrateStream({
    from: team.admin,
    to,
    copy: async (source, target) => (await open(target, (await open(source)).doc)).whenArchived(),
    redirect: (admin) => Object.assign(team, { admin }),
  });
  expect((await open(await team.join("newcomer"))).doc.getText().toJSON()).toBe("left behind");
});

test("a batch that the index leaves out is found by the proof", async ({ programs }) => {
  const team = await startHosted(programs);
  const open = (remuda: Remuda): RemudaProvider => {
    const doc = new Y.Doc();
    programs.cleanups.push(() => doc.destroy());
    return new RemudaProvider(remuda, "page", doc);
  };
  const [author, reader, honest] = await Promise.all(["author", "reader", "honest"].map((user) => team.join(user)));
  const written = open(author);
  written.doc.getText().insert(0, "left out");
  await written.whenDurable();
  const filler = Array.from({ length: 300 }, () => author.append({ lane: "other", payload: "x", ordered: false }));
  await Promise.all((await Promise.all(filler)).map((ticket) => ticket.durable));

  const call = reader.worker.call.bind(reader.worker);
  reader.worker.call = async (method, ...rest) => {
    const answer = await call(method, ...rest);
    if (method === "heads") for (const head of answer.lanes) head.last = head.snapshot = "";
    return answer;
  };
  const [deceived, codes] = [open(reader), []];
  deceived.on("connection-error", ({ code }) => codes.push(code));
  await deceived.whenSynced;
  expect([deceived.doc.getText().toJSON(), deceived.completeness]).toEqual(["", "indexed"]);
  await expect.poll(() => deceived.completeness).toBe("proven");
  expect([deceived.doc.getText().toJSON(), codes]).toEqual(["left out", ["client/index-incomplete"]]);

  const other = open(honest);
  other.on("connection-error", ({ code }) => codes.push(code));
  expect(await other.whenProven()).toBe("proven");
  expect([other.doc.getText().toJSON(), codes.length]).toEqual(["left out", 1]);
});

test("a document stays archived while its snapshot is replaced by a proven one", async ({ programs }) => {
  const team = await startHosted(programs);
  const open = (remuda: Remuda): RemudaProvider => {
    const doc = new Y.Doc();
    programs.cleanups.push(() => doc.destroy());
    return new RemudaProvider(remuda, "page", doc);
  };
  const author = await team.join("author");
  const filler = Array.from({ length: 300 }, () => author.append({ lane: "other", payload: "x", ordered: false }));
  await Promise.all((await Promise.all(filler)).map((ticket) => ticket.durable));
  const written = open(author);
  await written.whenSynced;

  let allowProof: () => void;
  const allowed = new Promise<void>((resolve) => (allowProof = resolve));
  const call = author.worker.call.bind(author.worker);
  author.worker.call = async (method, ...rest) => {
    if (method === "subscribe" && rest[0][0].after === null) await allowed;
    return call(method, ...rest);
  };
  written.doc.getText().insert(0, "text");
  await written.whenArchived();
  expect(written.completeness).toBe("indexed");

  const states = new Set<boolean>();
  written.on("sync-status", () => states.add(written.archived));
  const replaced = new Promise((resolve) => written.once("snapshot", resolve));
  allowProof();
  await replaced;
  expect([written.archived, states.has(false)]).toEqual([true, false]);
  const newcomer = open(await team.join("newcomer"));
  await newcomer.whenSynced;
  expect([newcomer.doc.getText().toJSON(), newcomer.completeness]).toEqual(["text", "proven"]);
});

test("an open client gets a document that its user was invited to since", async ({ programs }) => {
  const team = await startHosted(programs);
  team.rights.guest = { documents: ["first"] };
  const [author, guest] = await Promise.all([team.join("author"), team.join("guest")]);
  const open = (remuda: Remuda, name: string): RemudaProvider => {
    const doc = new Y.Doc();
    programs.cleanups.push(() => doc.destroy());
    return new RemudaProvider(remuda, name, doc);
  };
  const written = open(author, "second");
  written.doc.getText().insert(0, "welcome");
  await Promise.all([written.whenDurable(), open(guest, "first").whenSynced]);
  team.rights.guest = { documents: ["first", "second"] };
  const invited = open(guest, "second");
  await invited.whenSynced;
  expect(invited.doc.getText().toJSON()).toBe("welcome");
  const denied = open(guest, "third");
  await expect.poll(() => denied.error?.code).toBe("provider/lane-scope-denied");
});
