/** Topics over gRPC-Web, without encryption and with MLS. */
import { openMember } from "../../pages/breadth/mls.js";
import type { Bytes } from "../../pages/breadth/plain/store.js";
import { newGroupId, publish } from "../../pages/breadth/plain/topics.js";
import { bursts, range } from "../../pages/breadth/workload.js";
import { type Run, scenario } from "../../support/breadth/scenario.js";
import { CRATE, NODE, PAGE } from "../../support/breadth/sides.js";

const SIDES = [PAGE, CRATE, NODE];
/** Each consumed message takes a commit, so the benchmark consumes only a share of the history. */
const CONSUMED_SHARE = 0.02;
const MLS_MESSAGES = 10;

function filledGroup({ site, side, size }: Run): Promise<number[]> {
  return site.once(`group ${size}`, async () => {
    const teammate = await site.teammate(side, await site.stream("shared"));
    const id = newGroupId();
    const encode = (text: string): Bytes => new TextEncoder().encode(text);
    for (const burst of bursts(size)) await publish(teammate, Uint8Array.from(id), burst.map(encode));
    return id;
  });
}

/** The installation of a user who has published a key package. */
function invitee({ site, side }: Run, number: number): Promise<string> {
  return site.once(`invitee ${number}`, async () => {
    const member = await openMember(await site.teammate(side, await site.stream("shared"), `invitee ${number}`));
    await member.publishKeyPackage();
    const { installation } = await member.self();
    await member.close();
    return installation;
  });
}

scenario("topics, history", 500, SIDES, async (run) => {
  const device = await run.device("topics");
  await device.do.open(await filledGroup(run));
  await run.measure("Catch up on a topic of N, and read its history", device, async () => {
    await device.do.join();
    await device.do.history(run.size);
  });
  const count = Math.ceil(run.size * CONSUMED_SHARE);
  await run.measureEach("Consume a message of a topic of N", count, device, () => device.do.consume(count));
});

scenario("topics, sends", 4, SIDES, async (run) => {
  const device = await run.device("topics");
  await device.do.open(newGroupId());
  await device.do.join();
  await device.do.converse(1);
  await run.measureEach("Send N messages to a topic in turn, each", run.size, device, () =>
    device.do.converse(run.size),
  );
  run.site.setOffline(true);
  await device.do.queue(run.size);
  await run.measure("Send N queued messages of a topic", device, async () => {
    run.site.setOffline(false);
    await device.do.sendBacklog();
  });
});

scenario("MLS", 3, [PAGE, NODE], async (run) => {
  const installations: string[] = [];
  for (const number of range(run.size)) installations.push(await invitee(run, number));
  const device = await run.device("mls");
  await run.measure("Create an MLS group of N", device, () => device.do.create(installations));
  await run.measureEach("Send to an MLS group of N", MLS_MESSAGES, device, () => device.do.converse(MLS_MESSAGES));
});
