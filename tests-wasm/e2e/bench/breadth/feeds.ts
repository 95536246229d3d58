/** Watchtower feeds and BPS broadcasts. The floor is the plain chat, which gets as many messages. */
import { generateKeyPairSync, randomBytes, sign } from "node:crypto";
import { openPublisher } from "remuda/bps";
import { feedPublisher } from "remuda/watchtower";
import { feedActor } from "remuda/watchtower/actor";
import { cohortOf } from "../../pages/breadth/feeds.js";
import { chatLine, range } from "../../pages/breadth/workload.js";
import { type Run, scenario } from "../../support/breadth/scenario.js";
import { NODE, PAGE } from "../../support/breadth/sides.js";
import { chatTeammate, filledStream } from "../../support/breadth/teammate.js";

const CATCH_UP = "Open a Watchtower feed, and catch up on N";
const BROADCAST = "Receive N BPS updates";

const payload = (): Uint8Array => new TextEncoder().encode(chatLine());

/** Returns the publisher's key. */
function filledFeed({ site, side, size }: Run, stream: string): Promise<string> {
  return site.once(stream, async () => {
    const { provider: endpoint, authorization } = await site.teammate(side, await site.stream("shared"));
    const pair = generateKeyPairSync("ed25519");
    const publicKey = pair.publicKey.export({ type: "spki", format: "der" }).subarray(-32).toString("hex");
    const signer = async (bytes: Uint8Array): Promise<Uint8Array> => sign(null, bytes, pair.privateKey);
    const actor = feedActor({ endpoint, stream, authorization });
    await actor.init({ publisherKey: publicKey });
    const publisher = await feedPublisher({ stream, headSequence: 0n, signingKeyId: 1n, publicKey, signer });
    for (const _ of range(size)) await actor.publish(await publisher.publish({ kind: "note", payload: payload() }));
    await publisher.close();
    return publicKey;
  });
}

scenario("feeds, Watchtower", 100, [PAGE, NODE], async (run) => {
  const name = `feed-${run.size}`;
  if (run.side.client === "plain") {
    const device = await run.device("chat", await filledStream(run, name, [name], run.size));
    return run.measure(CATCH_UP, device, () => device.do.read(name, run.size));
  }
  const publicKey = await filledFeed(run, name);
  const device = await run.device("feeds");
  await run.measure(CATCH_UP, device, async () => {
    await device.do.openFeed(name, publicKey);
    await device.do.receive(run.size);
  });
});

scenario("feeds, BPS", 20, [PAGE, NODE], async (run) => {
  const stream = await run.site.stream("shared");
  if (run.side.client === "plain") {
    const [lane, teammate, device] = [run.unique("updates"), await chatTeammate(run, stream), await run.device("chat")];
    await device.do.open([lane], 0);
    return run.measure(BROADCAST, device, () =>
      Promise.all([teammate.put(lane, run.size), device.do.shows(lane, run.size)]),
    );
  }
  const cohort = cohortOf(await run.site.teammate(run.side, stream, run.unique("author")));
  const publisher = await openPublisher({ ...cohort, key: randomBytes(32), storage: "memory" });
  run.cleanups.push(() => publisher.close());
  const device = await run.device("feeds");
  await device.do.subscribe(publisher.owner);
  await run.measure(BROADCAST, device, async () => {
    for (const _ of range(run.size)) await publisher.publish(payload());
    await device.do.receive(run.size);
  });
});
