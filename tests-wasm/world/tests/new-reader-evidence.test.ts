/** A reader that has verified no record yet still keeps the evidence of a lie. */
import { LIES } from "../../../pkg/src/testing/lies.js";
import { readChat } from "../support/chat-members.js";
import { expect, test } from "../support/test.js";

const TOLD = {
  fast: ["withhold-record", "unlinked-receipt", "wrong-key", "void-without-transition"],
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
            trust: { providerKey: client.setup.options.providerKey },
          });
          expect(
            findings.map(({ code }) => code),
            JSON.stringify(from),
          ).toEqual([LIES[lie]]);
        }
      });
