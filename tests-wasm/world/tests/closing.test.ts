/** With memory storage, `close()` sends the accepted work or says how much is lost. */
import { outcome } from "../support/demo-user.js";
import { follow, put, refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

async function start(world, kind = {}) {
  const team = await startTeam(world, { encrypted: true, authors: true, ...kind });
  const reader = await team.join("reader");
  return { team, reader, job: await team.join("job"), texts: follow(reader, "chat", { from: "start" }).texts };
}

const cutOff = (team) => team.node.link.cut();

for (const streamClass of ["fast", "standard"])
  test(`close sends every append to a ${streamClass} stream, also across a restart`, async (world) => {
    const { team, job, texts } = await start(world, { class: streamClass });
    const sent = Array.from({ length: 200 }, (_, index) => `${index}`);
    await Promise.all(sent.slice(0, -1).map((payload) => job.append({ lane: "chat", payload })));
    team.provider.restart();
    void job.append({ lane: "chat", payload: sent.at(-1) });
    const closing = job.close();
    expect(await outcome(job.append({ lane: "chat", payload: "late" }))).toBe("client/closed");
    await Promise.all([closing, job.close()]);
    await world.eventually(() => expect(texts).toEqual(sent));
  });

test("close sends the edits of loading, open and destroyed documents, and queued files", async (world) => {
  const { team, reader, job } = await start(world);
  const { fileQueue, getFileBlob } = team.node.imports.files;
  const [open, destroyed] = [team.open(job, "open"), team.open(job, "destroyed")];
  await Promise.all([open.whenSynced, destroyed.whenSynced]);
  const file = await (await fileQueue(job)).add("photo", { lane: "chat" });
  open.type("open");
  destroyed.type("destroyed").doc.destroy();
  team.open(job, "loading").type("loading");
  await job.close();
  for (const name of ["open", "destroyed", "loading"]) {
    const page = team.open(reader, name);
    await page.whenSynced;
    expect(page.text).toBe(name);
  }
  expect((await getFileBlob(reader, file)).size).toBe(5);
});

test("close sends the edits of a document that was destroyed during an outage", async (world) => {
  const { team, reader, job } = await start(world);
  const page = team.open(job);
  await page.whenSynced;
  cutOff(team);
  await world.sleep(1_000);
  page.type("draft").doc.destroy();
  await world.sleep(1_000);
  team.node.link.restore();
  await job.close();
  const read = team.open(reader);
  await world.eventually(() => expect(read.text).toBe("draft"));
});

test("without a provider, close counts what is lost and ends the client", async (world) => {
  const { team, job } = await start(world);
  const page = team.open(job);
  await page.whenSynced;
  cutOff(team);
  for (const payload of ["1", "2", "3"]) await job.append({ lane: "chat", payload });
  await job.dismiss((await job.append({ lane: "chat", payload: "withdrawn" })).entry);
  page.type("draft");
  await world.sleep(1_000);
  expect(await refusal(job.close())).toMatch(/^client\/unsent-work.*3 appends, 1 edit\b/);
  expect(job.status.connection).toBe("closed");
  await job.close();
});

test("discard closes at once, also while another close is waiting", async (world) => {
  const { team, job } = await start(world);
  cutOff(team);
  const ticket = await job.append({ lane: "chat", payload: "1" });
  const [startMs, waiting] = [world.now, job.close()];
  await job.close({ discard: true });
  await waiting;
  expect(world.now - startMs).toBeLessThan(1_000);
  expect(await outcome(ticket.durable)).toBe("client/closed");
});

test("close reports the refusals that nobody has seen, without waiting", async (world) => {
  const { team } = await start(world);
  team.rights.viewer = { role: "viewer" };
  const [told, silent] = [await team.join("viewer"), await team.join("viewer")];
  expect(await outcome(put(told, "1"))).toBe("provider/verb-denied");
  await told.close();

  await silent.append({ lane: "chat", payload: "earlier" });
  await world.sleep(2_000);
  await silent.append({ lane: "chat", payload: "last" });
  team.open(silent, "disconnected", { connect: false }).type("draft");
  const startMs = world.now;
  const error = await silent.close().catch((thrown) => thrown);
  expect([error.details, error.cause.code]).toEqual(["2 appends, 1 edit", "provider/verb-denied"]);
  expect(world.now - startMs).toBeLessThan(5_000);
});

test("a writer who cannot read closes after the acknowledgement", async (world) => {
  const { team, job, texts } = await start(world);
  await put(job, "1");
  team.rights.sensor = { verbs: ["APPEND"] };
  const sensor = await team.join("sensor");
  await sensor.append({ lane: "chat", payload: "2" });
  await sensor.close();
  await world.eventually(() => expect(texts).toEqual(["1", "2"]));
});

for (const [browser, userAgent, requests] of [
  ["Chromium", "AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0", 1],
  ["Firefox", "Gecko/20100101 Firefox/140.0", 0],
])
  for (const work of ["append", "edit", "file"])
    test(`an offline ${work} makes ${requests} requests for persistence in ${browser}`, async (world) => {
      const team = await startTeam(world);
      const device = team.device("alice");
      const tab = device.open();
      let asked = 0;
      Object.assign(tab.realm.scope.navigator, { userAgent, storage: { persist: async () => ++asked > 0 } });
      const { remuda, files, yjs, Y } = tab.imports;
      const alice = await remuda.connect("/access");
      const page = new yjs.RemudaProvider(alice, "page", new Y.Doc());
      const queue = await files.fileQueue(alice);
      await put(alice, "online");
      device.setOnline(false);
      await world.sleep(5_000);
      expect(asked).toBe(0);
      for (const text of ["one", "two"]) {
        if (work === "append") await alice.append({ lane: "chat", payload: text });
        if (work === "edit") page.doc.getText().insert(0, text);
        if (work === "file") await queue.add(text, { lane: "chat" });
        await world.sleep(1_000);
        expect(asked).toBe(requests);
      }
      await alice.close();
    });

test("`close()` sends the payloads that wait in a packer", async (world) => {
  const team = await startTeam(world);
  const { Packer, unpack } = team.node.imports.pack;
  const writer = await team.join("writer");
  const packer = new Packer(writer, { lane: "packed" });
  const appends = [packer.append("0")];
  await appends[0];
  appends.push(...["1", "2", "3"].map((text) => packer.append(text)));
  await writer.close();
  await Promise.all(appends);
  const texts = [];
  for await (const item of (await team.join("reader")).subscribe({ lanes: ["packed"], from: "start" })) {
    if (item.record === "application") texts.push(...unpack(item.payload).map((part) => Buffer.from(part).toString()));
    if (texts.length === 4) break;
  }
  expect(texts).toEqual(["0", "1", "2", "3"]);
});
