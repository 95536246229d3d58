/** A server reads and edits documents in one call. */
import { startPortal } from "../support/portal.js";
import { openDocument, refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";

for (const kind of [{}, { encrypted: true, authors: true }]) {
  test(`a server and a page edit one document, also after a recovery: ${JSON.stringify(kind)}`, async (world) => {
    const portal = startPortal(world, kind);
    expect(await portal.text("acme", "plan")).toBe("");
    const page = openDocument(portal.node.imports, await portal.join("acme"), "plan");
    await page.type("Page.").whenDurable();
    expect(await portal.text("acme", "plan")).toBe("Page.");
    await portal.type("acme", "plan", " Server.");
    await world.eventually(() => expect(page.text).toBe("Page. Server."));
    await page.remuda.close();
    await (await portal.streams.get("acme")).removeMember("bob", { force: true });
    await portal.type("acme", "plan", " Durable.");
    portal.provider.restart();
    await portal.recover("acme");
    await portal.type("acme", "plan", " Recovered.");
    expect(await portal.text("acme", "plan")).toBe("Page. Server. Durable. Recovered.");
    await world.sleep(1_000);
    expect(world.network.connections({ link: portal.server.link, url: portal.provider.url })).toEqual([]);
  });
}

test("an edit outlasts the retention, and one that throws changes nothing", async (world) => {
  const portal = startPortal(world, { config: { retentionMs: 60_000 } });
  const [{ editDocument, readDocument }, stream] = [portal.server.imports.keeper, await portal.streams.get("acme")];
  await portal.type("acme", "plan", "Kept.");
  const failing = editDocument(stream, "plan", async (doc) => {
    doc.getText().insert(0, "Half. ");
    await world.sleep(2_000);
    throw new Error("the application failed");
  });
  await expect(failing).rejects.toThrow("the application failed");
  await world.sleep(120_000);
  expect(await editDocument(stream, "plan", (doc) => doc.getText().length)).toBe(5);
  expect((await readDocument(stream, "plan", { prove: true })).getText().toJSON()).toBe("Kept.");
});

test("concurrent edits all arrive, also one that is larger than a record", async (world) => {
  const portal = startPortal(world, { encrypted: true, authors: true });
  await Promise.all(["a", "b", "c".repeat(600_000)].map((words) => portal.type("acme", "plan", words)));
  expect(await portal.text("acme", "plan")).toHaveLength(600_002);
});

test("a call that cannot succeed ends with its cause", async (world) => {
  const portal = startPortal(world);
  const [{ editDocument, readDocument }, stream] = [portal.server.imports.keeper, await portal.streams.get("acme")];
  const standard = await portal.admin.createStream({ ...portal.owner, name: "queue", class: "standard" });
  expect(await refusal(readDocument(standard, "plan"))).toMatch(/^client\/invalid-argument.*a fast stream/s);
  expect(await refusal(readDocument(stream, { lane: "12" }))).toMatch(/^client\/invalid-argument.*`lane`/s);
  expect(await refusal(editDocument(stream, "plan", undefined))).toMatch(/^client\/invalid-argument.*`edit`/s);
  await portal.type("acme", "notes", "Secret.");
  await stream.deleteDocument("notes");
  expect(await refusal(portal.type("acme", "notes", "Again."))).toMatch(/^admin\/no-document/);
  const cut = editDocument(stream, "plan", (doc) => {
    portal.provider.kill();
    doc.getText().insert(0, "Lost.");
  });
  expect(await refusal(cut)).toMatch(/^transport\//);
  expect(await refusal(readDocument(stream, "plan"))).toMatch(/^admin\/unreachable/);
});

test("calls that follow each other share a connection, and each reads the latest edits", async (world) => {
  const portal = startPortal(world, { encrypted: true, authors: true });
  const [{ readDocument }, stream] = [portal.server.imports.keeper, await portal.streams.get("acme")];
  const page = openDocument(portal.node.imports, await portal.join("acme"), "plan");
  await page.type("0").whenDurable();
  portal.server.link.latencyMs = portal.node.link.latencyMs = [1, 1];
  const isServers = ({ from, line }) => from === portal.server.link.name && line.startsWith("WS");
  const connections = () => world.network.requests.filter(isServers).length;
  const before = connections();
  for (const digit of "12345") {
    const doc = await readDocument(stream, "plan");
    expect(doc.getText().toJSON()).toBe(page.text);
    // The result is the caller's own.
    doc.getText().insert(0, "private");
    await page.type(digit).whenDurable();
  }
  expect(connections() - before).toBe(1);
  for (const digit of "6789") await portal.type("acme", "plan", digit);
  expect(connections() - before).toBe(2);

  await stream.revokeGrants();
  await portal.type("acme", "plan", "!");
  expect(await portal.text("acme", "plan")).toBe("0123456789!");
});
