/** Documents in Node.js, through `connect(url)`. */
import { errorsOf, fill, gate } from "../support/author-and-reader.js";
import { startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

test("a batch that the index leaves out is found by the proof", async (world) => {
  const team = await startTeam(world);
  const { open } = team;
  const [author, reader, honest] = await Promise.all(["author", "reader", "honest"].map((user) => team.join(user)));
  const written = open(author);
  await written.type("left out").whenDurable();
  await fill(author);

  const call = reader.worker.call.bind(reader.worker);
  reader.worker.call = async (method, ...rest) => {
    const answer = await call(method, ...rest);
    if (method === "heads") for (const head of answer.lanes) head.last = head.snapshot = "";
    return answer;
  };
  const deceived = open(reader);
  const codes = errorsOf(deceived);
  await deceived.whenSynced;
  expect([deceived.text, deceived.completeness]).toEqual(["", "indexed"]);
  await world.eventually(() => expect(deceived.completeness).toBe("proven"));
  expect([deceived.text, codes]).toEqual(["left out", ["client/index-incomplete"]]);

  const other = open(honest);
  errorsOf(other, codes);
  expect(await other.whenProven()).toBe("proven");
  expect([other.text, codes.length]).toEqual(["left out", 1]);
});

test("a document stays archived while its snapshot is replaced by a proven one", async (world) => {
  const team = await startTeam(world);
  const { open } = team;
  const author = await team.join("author");
  await fill(author);
  const written = open(author);
  await written.whenSynced;

  const proof = gate();
  const call = author.worker.call.bind(author.worker);
  author.worker.call = async (method, ...rest) => {
    if (method === "subscribe" && rest[0][0].after === null) await proof.opened;
    return call(method, ...rest);
  };
  await written.type("text").whenArchived();
  expect(written.completeness).toBe("indexed");

  const states = new Set<boolean>();
  written.on("sync-status", () => states.add(written.archived));
  const replaced = new Promise((resolve) => written.once("snapshot", resolve));
  proof.open();
  await replaced;
  expect([written.archived, states.has(false)]).toEqual([true, false]);
  const newcomer = open(await team.join("newcomer"));
  await newcomer.whenSynced;
  expect([newcomer.text, newcomer.completeness]).toEqual(["text", "proven"]);
});

test("an open client gets a document that its user was invited to since", async (world) => {
  const team = await startTeam(world);
  team.rights.guest = { documents: ["first"] };
  const [author, guest] = await Promise.all([team.join("author"), team.join("guest")]);
  const { open } = team;
  const written = open(author, "second");
  written.type("welcome");
  await Promise.all([written.whenDurable(), open(guest, "first").whenSynced]);
  team.rights.guest = { documents: ["first", "second"] };
  const invited = open(guest, "second");
  await invited.whenSynced;
  expect(invited.text).toBe("welcome");
  const denied = open(guest, "third");
  await world.eventually(() => expect(denied.error?.code).toBe("provider/lane-scope-denied"));
});

test("a process with many documents gets no warning of a leak", async (world) => {
  const team = await startTeam(world);
  const [bot, warnings] = [await team.join("bot"), []];
  const note = ({ message }: Error): number => warnings.push(message);
  process.on("warning", note);
  const pages = Array.from({ length: 12 }, (_, at) => team.open(bot, `page ${at}`));
  await Promise.all(pages.map((page) => page.type("text").whenDurable())).finally(() => process.off("warning", note));
  expect(warnings).toEqual([]);
});
