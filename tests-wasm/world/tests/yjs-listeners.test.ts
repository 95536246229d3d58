/** An application's listener that throws never leaves edits unsent in a document that calls itself saved. */
import { outcome } from "../support/demo-user.js";
import { startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const EVENTS = [
  "beforeAllTransactions",
  "beforeTransaction",
  "beforeObserverCalls",
  "afterTransaction",
  "afterTransactionCleanup",
  "update",
  "updateV2",
  "afterAllTransactions",
];

function fail() {
  throw new Error("the storage is full");
}

async function start(world) {
  const team = await startTeam(world, { encrypted: true, authors: true });
  const [ada, ben] = [await team.join("ada"), await team.join("ben")];
  return { team, ada, ben, ...team.node.imports };
}

test("edits go both ways while a listener of any event throws", async (world) => {
  const { team, ada, ben, yjs, Y } = await start(world);
  for (const event of EVENTS) {
    const [doc, other, errors] = [new Y.Doc(), team.open(ada, event), []];
    // It comes before the provider's own listener.
    doc.on(event, fail);
    const page = new yjs.RemudaProvider(ben, event, doc);
    page.on("connection-error", ({ cause }) => errors.push(cause));
    await other.type("a").whenDurable();
    await world.eventually(() => expect(doc.getText().toString()).toBe("a"));
    expect(errors.length).toBeGreaterThan(0);
    for (const letter of "bc") expect(() => doc.getText().insert(0, letter)).toThrow("the storage is full");
    await page.whenDurable();
    await world.eventually(() => expect(other.text).toBe("cba"));
    expect([page.error, page.pendingDurable]).toEqual([null, 0]);
  }
});

test("a subdocument is saved although its listener and that of its parent throw", async (world) => {
  const { team, ada, ben, Y } = await start(world);
  const [page, subdocument] = [team.open(ben), new Y.Doc({ guid: "child", shouldLoad: false })];
  page.doc.on("subdocs", fail);
  subdocument.on("update", fail);
  expect(() => page.doc.getMap("parts").set("child", subdocument)).toThrow();
  expect(() => subdocument.getText().insert(0, "inner")).toThrow();
  await page.type("outer").whenDurable();
  const pages = [team.open(ada), team.open(ada, "subdocument/child")];
  await world.eventually(() => expect(pages.map(({ text }) => text)).toEqual(["outer", "inner"]));
});

test("a document whose transaction stays unfinished reports an error", async (world) => {
  const { ben, yjs, Y } = await start(world);
  const [early, filtered] = [new Y.Doc(), new Y.Doc({ gcFilter: fail })];
  early.once("update", fail);
  expect(() => early.getText().insert(0, "before its provider")).toThrow();
  const pages = [early, filtered].map((doc, index) => new yjs.RemudaProvider(ben, `page ${index}`, doc));
  await Promise.all(pages.map(({ whenSynced }) => whenSynced));
  filtered.getText().insert(0, "text");
  expect(() => filtered.getText().delete(0, 1)).toThrow();
  for (const page of pages.reverse()) {
    expect(await outcome(page.whenDurable())).toBe("client/document-stuck");
    expect([page.error.code, page.stored, page.pendingDurable > 0]).toEqual(["client/document-stuck", false, true]);
  }
});
