/** Where a revocation takes effect for readers, when the provider does not prove that place or the member returns. */
import { isRequest, REQUEST } from "../generator/ledger.js";
import { integer } from "../lies/layout.js";
import { joinAsBot, readChat, say } from "../support/chat-members.js";
import { put, refusal, startTeam, type Team } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const [APPEND, CREATE_LANE] = [1, 5];
const CODES = { "a full stream": 3914, "no lane left": 3929, silence: 0 };

/** Answers the writes of the owner's server with an error code, or not at all. Returns the end of that. */
function refuseOwner(world: World, team: Team, code: number): () => void {
  let isOn = true;
  world.network.wrap(team.provider.url, (server) => ({
    socket(request, client, from) {
      const peer = server.socket(request, client, from);
      const send = (bytes: Uint8Array): void => {
        const frame = Buffer.from(bytes);
        const isWrite = isRequest(frame) && [APPEND, CREATE_LANE].includes(frame.readUInt16BE(REQUEST.method));
        const id = frame.subarray(REQUEST.id, REQUEST.id + 32);
        if (!isOn || !isWrite || from !== team.server.link) peer.send(bytes);
        else if (code)
          client.send(Buffer.concat([Buffer.of(1, 7, 1), id, Buffer.of(0), integer(code, 2), Buffer.alloc(8)]));
      };
      return peer && { send, close: (reason) => peer.close(reason) };
    },
  }));
  return () => {
    isOn = false;
  };
}

/** Queues a message on a device that is offline. `smuggle` has another member append its signed bytes. */
async function queue(team: Team, device, value: string): Promise<{ smuggle(user?: string): Promise<unknown> }> {
  const tab = device.open();
  const client = await tab.imports.remuda.connect(team.url);
  device.setOnline(false);
  const { entry } = await client.append({ lane: "chat", payload: JSON.stringify(value) });
  const [{ payload, messageId }] = await client.worker.send("outbox", [entry - 1n, 1]);
  await tab.close();
  device.setOnline(true);
  return {
    async smuggle(user) {
      await using bot = await joinAsBot(team, user);
      return await (await bot.append({ lane: "chat", payload: Uint8Array.from(payload), messageId })).durable;
    },
  };
}

for (const kind of ["fast", "standard"] as const) {
  const options = { class: kind, encrypted: true, authors: true };

  for (const [name, code] of Object.entries(CODES))
    test(`${kind}: after ${name} a removal holds, voids nothing earlier, and gets its place later`, async (world) => {
      const team = await startTeam(world, options);
      await say(team, "alice", "alice");
      await say(team, "mallory", "member");
      const late = await queue(team, team.device("mallory"), "removed");
      const [relent, causes] = [refuseOwner(world, team, code), []];
      await team.admin.removeMember("mallory", { onOpenPlace: (cause) => causes.push(cause.code) });
      expect(causes).toEqual([expect.stringMatching(/^(provider|admin|command)\//)]);
      expect(await refusal(team.join("mallory"))).toMatch(/^client\/access-denied/);
      const during = await readChat(await team.join("bob"));
      await world.eventually(() => expect(during.shown).toEqual(["alice", "member"]));

      relent();
      await world.sleep(60_000);
      await late.smuggle();
      const after = await readChat(await team.join("carol"));
      await world.eventually(() => expect(after).toMatchObject({ shown: ["alice", "member"], skipped: ["author"] }));
      expect(team.errors).toEqual([]);
    });

  test(`${kind}: a migration drops no record for a place from another history`, async (world) => {
    const team = await startTeam(world, options);
    await say(team, "alice", 0);
    await team.admin.revokeGrants();
    await team.admin.state.change(({ authors }) => Object.assign(authors.revocations[0], { place: "0".repeat(32) }));
    const { createStream, migrateStream } = team.server.imports.admin;
    const to = await createStream({ ...team.owner, ...options, name: "next" });
    expect(await refusal(migrateStream({ from: team.admin, to, redirect() {} }))).toMatch(
      /^admin\/copy-incomplete.*revocation/,
    );
  });

  test(`${kind}: a readmitted device's queued message counts, but only from its return to its next removal`, async (world) => {
    const team = await startTeam(world, options);
    const [returning, lost] = [team.device("bob"), team.device("bob")];
    const first = returning.open();
    await put(await first.imports.remuda.connect(team.url), '"before"');
    await first.close();
    const [queued, stolen] = [await queue(team, returning, "queued"), await queue(team, lost, "stolen")];
    await team.admin.removeMember("bob");
    const open = await readChat(await team.join("alice"));
    await queued.smuggle();
    await world.eventually(() => expect(open.skipped).toEqual(["author"]));
    await team.admin.addMember({ user: "bob" });
    const tab = returning.open();
    await put(await tab.imports.remuda.connect(team.url), '"back"');
    await tab.close();
    await stolen.smuggle();
    await team.admin.removeMember("bob");
    // The provider would not store the first bot's repeat.
    await queued.smuggle("bot2");
    for (const view of [open, await readChat(await team.join("carol"))]) {
      await world.eventually(() => expect(view.skipped).toHaveLength(3));
      expect(view.messages.map(({ author, data }) => `${author}: ${data}`)).toEqual([
        "bob: before",
        "bob: queued",
        "bob: back",
      ]);
    }
    const { dropped } = await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true });
    expect(dropped).toEqual({ removed: 3 });
  });
}
