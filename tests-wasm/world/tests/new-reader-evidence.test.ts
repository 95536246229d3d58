/** A reader that has verified no record yet still keeps the evidence of a lie. */
import { LIES } from "../../../pkg/src/testing/lies.js";
import { open } from "../lies/answers.js";
import { readChat } from "../support/chat-members.js";
import { follow, put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const TOLD = {
  fast: [
    "withhold-record",
    "unlinked-receipt",
    "wrong-key",
    "void-without-transition",
    "erase-without-order",
    "erase-another-record",
  ],
  standard: ["break-lane-chain", "forge-receipt-key"],
};

for (const [kind, lies] of Object.entries(TOLD))
  for (const lie of lies)
    for (const isRestarted of [false, true])
      test(`${lie} leaves evidence with every new reader${isRestarted ? " after restarts" : ""}`, async (world) => {
        const provider = world.provider(["--control", "--class", kind]);
        const { remuda, verify } = world.process().imports;
        const writer = await remuda.connect(provider.url);
        if (isRestarted) await (await writer.append({ lane: "other", payload: "0" })).durable;
        for (let count = 0; isRestarted && count < 2; count++) provider.restart();
        const readers = [];
        for (const from of ["start", "now", { last: 5 }]) {
          const client = await remuda.connect(provider.url);
          readers.push({ client, from, view: await readChat(client, { from }) });
        }
        // With this many subscriptions, a fast reader shares a feed.
        const client = await remuda.connect(provider.url);
        for (const lane of ["a", "b", "c"]) follow(client, lane, { from: "start" });
        readers.push({ client, from: "a feed", view: await readChat(client) });
        await world.sleep(5_000);
        const init = {
          method: "POST",
          headers: { "content-type": "application/json" },
          body: JSON.stringify({ lies: [lie], after: 0 }),
        };
        expect((await provider.fetch(new Request(`${provider.url}/demo/control/lies`, init))).ok).toBe(true);
        await writer.append({ lane: "chat", payload: "1" });
        for (const { client, from, view } of readers) {
          await world.eventually(() => expect(view.error?.code).toBe(LIES[lie]));
          const kept = await client.evidence();
          expect(kept[0]?.code, JSON.stringify(from)).toBe(LIES[lie]);
          const { findings } = await verify.audit(Uint8Array.from(kept[0].evidence), {
            trust: { providerKey: client.setup.options.providerKey, authority: client.session.authority },
          });
          expect(
            findings.map(({ code }) => code),
            JSON.stringify(from),
          ).toEqual([LIES[lie]]);
        }
      });

for (const [kind, object, from, isPaging] of [
  ["fast", "HeldObject", "now", false],
  ["standard", "HeldObject", "now", false],
  ["standard", "Link", { last: 1 }, true],
] as const)
  test(`a false signature on the ${object} of ${isPaging ? "an earlier" : "the first"} ${kind} page leaves evidence`, async (world) => {
    const team = await startTeam(world, { class: kind });
    const writer = await team.join("alice");
    await put(writer, "1");
    await put(writer, "2");
    await writer.close();
    let isLying = !isPaging;
    world.network.wrap(team.provider.url, (server) => ({
      async fetch(request, link) {
        const response = await server.fetch(request, link);
        if (!isLying || !request.url.includes("/range")) return response;
        const page = Buffer.from(await response.arrayBuffer());
        const { slots } = open("range", page);
        const slot = slots.find(({ path }) => path.split(".").includes(object));
        // Each of these objects ends with its signature.
        if (slot) (slot.value as Buffer).fill(0, (slot.value as Buffer).length - 32);
        return new Response(page);
      },
    }));
    const client = await team.join("bob");
    const view = await readChat(client, { from });
    await world.sleep(5_000);
    isLying = true;
    const error = isPaging ? await view.chat.loadEarlier(5).catch((thrown) => thrown) : view.error;
    expect(error?.code).toBe("verify/signature");
    const [{ evidence }] = await client.evidence();
    const trust = { providerKey: client.setup.options.providerKey };
    const { findings } = await team.node.imports.verify.audit(Uint8Array.from(evidence), { trust });
    expect(findings.map(({ code }) => code)).toEqual(["verify/signature"]);
  });
