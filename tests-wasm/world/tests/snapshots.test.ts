/** Snapshots without Yjs: one database publishes them, and another starts from them. */
import type { Remuda } from "remuda";
import { startDemoTeam } from "../support/demo-members.js";
import { put } from "../support/team.js";
import { expect, test } from "../support/test.js";

const SPEC = { lanes: "all", verification: "full-stream" } as const;

const encode = (text: string): Uint8Array => new TextEncoder().encode(text);

/** The texts of `count` records, and the item of the last one. */
async function take(remuda: Remuda, count: number, after = 0n) {
  const texts: string[] = [];
  for await (const item of remuda.subscribe({ ...SPEC, after })) {
    if (item.kind !== "record" || item.payload === null) continue;
    if (texts.push(new TextDecoder().decode(item.payload)) === count) return { texts, last: item.item };
  }
}

test("a new database starts from a snapshot and misses nothing after it, and an altered one changes nothing", async (world) => {
  const { join, provider } = startDemoTeam(world);
  const member = join({ grant: { verbs: ["APPEND", "CONSUME", "REPLAY"] }, scheme: "http" });
  const { fetch, crypto } = member.tab.realm.scope;
  const [{ id: lane }] = (await (await fetch(`${provider.url}/demo/info`)).json()).lanes;
  const writer = await member.connect({ database: "writer" });
  const replica = take(writer, 3);
  await world.eventually(() => expect(writer.status.subscriptions[0]?.state).toBe("live"));
  for (const text of ["one", "two", "three"]) await put(writer, text, lane);
  const { texts, last } = await replica;
  const key = await crypto.subtle.generateKey("Ed25519", false, ["sign", "verify"]);
  const signer = {
    publicKey: Buffer.from(await crypto.subtle.exportKey("raw", key.publicKey)).toString("hex"),
    sign: async (digest: Uint8Array) => new Uint8Array(await crypto.subtle.sign("Ed25519", key.privateKey, digest)),
  };
  const part = { lane: null, bytes: encode(texts.join()), reference: encode("blob/1"), encryptionGeneration: 0n };
  const generation = await writer.subscribe(SPEC).publishSnapshots(last, [part], signer);
  await expect(writer.subscribe(SPEC).publishSnapshots(last + 7n, [part], signer)).rejects.toMatchObject({
    code: "client/snapshot-place",
  });
  await writer.close();

  const reader = await member.connect({ database: "reader" });
  const expected = { ...generation, authorizedKeys: [signer.publicKey] };
  const altered = { ...expected, snapshots: [{ ...expected.snapshots[0], bytes: Uint8Array.of(1, 2, 3) }] };
  await expect(reader.subscribe(SPEC).hydrate(altered)).rejects.toMatchObject({ code: "verify/snapshot-hash" });
  expect(await reader.subscribe(SPEC).boundary()).toBe(null);
  const hydrated = await reader.subscribe(SPEC).hydrate(expected);
  expect([new TextDecoder().decode(hydrated.contents[0]), hydrated.checks.length]).toEqual(["one,two,three", 13]);
  const later = take(reader, 1, hydrated.lastItem);
  await put(reader, "four", lane);
  expect((await later).texts).toEqual(["four"]);
  await expect(reader.subscribe(SPEC).hydrate(expected)).rejects.toMatchObject({ code: "client/snapshot-rollback" });
  expect((await reader.subscribe(SPEC).boundary()).anchor).toBe("snapshot");
  expect((await reader.subscribe(SPEC)[Symbol.asyncIterator]().next()).value.kind).toBe("snapshot");
});
