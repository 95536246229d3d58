/** Blocks about streams and keys. */
import type { Remuda, RecordItem } from "remuda";
import { memberKey } from "remuda";
import type { Reader } from "./reader.js";
import { hex, last, live, text, until, utf8 } from "./reader.js";
import { connect } from "./remuda.js";

/** Has the provider end as by `kill -9`, and start over what was durable. */
declare function restart(): Promise<void>;

const isText = (wanted: string) => (_: unknown, assurance: unknown, said: unknown) => assurance === "lane-set" && said === wanted;

export async function teamKey() {
  const { publicKey, privateKey } = (await crypto.subtle.generateKey("Ed25519", false, ["sign", "verify"])) as CryptoKeyPair;
  const raw = new Uint8Array(await crypto.subtle.exportKey("raw", publicKey));
  return { publicKey: hex(raw), privateKey };
}

/** A record in a verified batch of its own, as an item. */
async function written(reader: Reader, remuda: Remuda, spec: Parameters<Remuda["subscribe"]>[0]): Promise<RecordItem> {
  const items = remuda.subscribe(spec)[Symbol.asyncIterator]();
  const next = items.next();
  await live(remuda);
  await reader.provider.write(reader.lane, "written");
  for (let item = (await next).value; item; item = (await items.next()).value) {
    if (item.kind !== "record") continue;
    await items.return();
    return item;
  }
  throw new Error("closed");
}

export const streams = {
  async intro(reader: Reader) {
    await reader.supplyStream();
    reader.run("docs-connecting-1");
    await reader.called("log", (what) => what === "durable");
    await live(last<Remuda>());
    await reader.provider.write(reader.lane, "from another");
    await reader.called("log", isText("from another"));
  },

  async packing(reader: Reader) {
    reader.supply({ remuda: await reader.connect(), lane: reader.lane, show: reader.noted("show") });
    reader.run("docs-records-1");
    await reader.called("show", (line) => line === "stopped");
  },

  async live(reader: Reader) {
    const remuda = await reader.connect();
    reader.supply({ remuda, lane: reader.lane, lastItemDone: 0n, show: reader.noted("show"), remove: reader.noted("remove") });
    reader.run("docs-records-2");
    const painted = reader.called("show", (_, __, how) => how === "unproven");
    await until(painted, () => remuda.append({ lane: reader.lane, payload: utf8("seen") }));
    const [place] = await painted;
    await reader.called("show", (proven, _, how) => how === "proven" && proven === place);
  },

  async void(reader: Reader) {
    const appended = reader.noted("diffAgainst", () => utf8("diff"));
    reader.supply({ connect, options: reader.provider.options, lane: reader.lane, diffAgainst: appended, durableState: () => null, localState: () => null });
    const { remuda } = await reader.runs<"remuda">("docs-records-3");
    await written(reader, remuda, { lanes: [reader.lane], verification: "scoped-proofs" });
    const texts = (async () => {
      for await (const item of (remuda as Remuda).subscribe({ lanes: [reader.lane], verification: "scoped-proofs" })) {
        if (item.kind === "record" && text(item.payload) === "diff") return;
      }
    })();
    // A batch may be faster than the kill.
    await until(reader.called("diffAgainst"), async () => {
      const lost = await (remuda as Remuda).append({ lane: reader.lane, payload: utf8("lost") });
      await lost.provisional;
      await restart();
      await lost.durable.catch(() => undefined);
    });
    await texts;
  },

  async keys(reader: Reader) {
    await reader.supplyStream();
    reader.supply({ connect, memberKey, readAgain: reader.noted("readAgain") });
    const { remuda, member } = await reader.runs<"remuda" | "member">("docs-connecting-2");
    const rotationKey = await reader.provider.rotationKey();
    const recipients = [(member as Awaited<ReturnType<typeof memberKey>>).publicKey];
    const batch = { generation: 0n, recipients, dataKey: crypto.getRandomValues(new Uint8Array(32)), rotationKey };
    // Before the chain was read nobody knows whose keys there are.
    const isEarly = ({ code }: { code: string }) => code === "encryption/membership-unknown";
    const published = () => (remuda as Remuda).publishKeyBatch(batch).then(() => true, (thrown) => !isEarly(thrown) && Promise.reject(thrown));
    while (!(await published())) await new Promise((resolve) => setTimeout(resolve, 50));
    await reader.called("readAgain", (generation) => generation === 0n);
  },

  async snapshots(reader: Reader) {
    const spec = { lanes: "all", verification: "full-stream" } as const;
    const writer = await reader.connect();
    const { publicKey, privateKey } = await teamKey();
    const item = await written(reader, writer, spec);
    reader.supply({
      ...{ item, replica: "all of it", encode: utf8, subscription: writer.subscribe(spec), TEAM_KEY: publicKey, teamKey: privateKey },
      blobs: { put: async () => utf8("blobs/1") },
    });
    const { generation } = await reader.runs<"generation">("docs-records-5");
    const remuda = await reader.connect(await reader.provider.member());
    reader.supply({ remuda, generation, restore: reader.noted("restore"), apply: reader.noted("apply") });
    reader.run("docs-records-6");
    await reader.called("restore", (bytes) => text(bytes) === "all of it");
    await live(remuda);
    await reader.provider.write(reader.lane, "after it");
    await reader.called("apply", ({ payload }: RecordItem) => text(payload) === "after it");
  },

  async paging(reader: Reader) {
    for (let number = 1; number <= 52; number++) await reader.provider.write(reader.lane, `message ${number}`);
    const button = { onclick: async () => {} };
    const calls = Object.fromEntries(["append", "prepend", "hideSpinner"].map((name) => [name, reader.noted(name)]));
    reader.supply({ remuda: await reader.connect({ ...reader.provider.options, class: "standard" }), lane: reader.lane, button, ...calls });
    reader.run("docs-records-4");
    await reader.called("append", (item: RecordItem) => text(item.payload) === "message 52");
    await reader.called("hideSpinner");
    await button.onclick();
    await reader.called("prepend", (items: RecordItem[]) => text(items.at(-1)?.payload) === "message 2");
  },

  async errors(reader: Reader) {
    const remuda = await reader.connect();
    reader.supply({ remuda });
    const isRefused = () => remuda.createLane().then(() => false, () => true);
    while (!(await isRefused()));
    await reader.runs("docs-errors-1");
    await reader.called("warn", (what) => what === "no more lanes");
  },

  async loading(reader: Reader) {
    reader.supply({ options: reader.provider.options });
    const { remuda } = await reader.runs<"remuda">("docs-install-4");
    await written(reader, remuda, { lanes: [reader.lane], verification: "scoped-proofs" });
  },

  async storage(reader: Reader) {
    const remuda = await reader.connect();
    const subscription = remuda.subscribe({ lanes: [reader.lane], verification: "scoped-proofs" });
    reader.supply({ remuda, subscription });
    await (await remuda.append({ lane: reader.lane, payload: utf8("counted") })).durable;
    const { usage } = await reader.runs<"usage">("docs-storage-1");
    if (usage.outbox.items !== 1) throw new Error(JSON.stringify(usage));
  },

  async observing(reader: Reader) {
    const remuda = await reader.connect();
    reader.supply({ remuda });
    const { observation } = await reader.runs<"observation">("docs-network-1");
    await reader.called("log", (records, failures) => records === 0 && failures === 0);
    // What became of it is known by the batch that it is in.
    void remuda.subscribe({ lanes: [reader.lane], verification: "scoped-proofs" })[Symbol.asyncIterator]().next();
    await (await remuda.append({ lane: reader.lane, payload: utf8("secret") })).durable;
    await reader.called("log", (detail: { state?: string }) => detail?.state === "durable");
    if ((observation as { counters: { appends: number } }).counters.appends !== 0) throw new Error("it was stopped");
  },
};
