/** A member manages a lane, its stored items, a group and a document of its own. */
import type { Item } from "remuda";
import { collect } from "../../support/demo-user.js";
import { openDocument, put } from "../../support/team.js";
import { codeOf, type Probe, probing } from "./probe.js";
import type { StepKind } from "./step.js";

const textsOf = (items: Item[]): string[] =>
  items.flatMap((it) => ("record" in it && it.record === "application" ? Buffer.from(it.payload).toString() : []));

async function manageLane({ stage: { world }, check, guest }: Probe): Promise<void> {
  const { tab, client } = await guest({ closeLanes: true });
  const laneNonce = String(world.now).padStart(64, "0");
  const { lane } = await client.createLane({ laneNonce });
  check("laneId", await client.laneId(laneNonce), lane);
  await put(client, "first", lane);
  const { sequence } = await put(client, "second", lane);

  const subscription = client.subscribe({ lanes: [lane], from: { last: 1 } });
  const reader = subscription.readable().getReader();
  check("readable", textsOf([(await reader.read()).value]), ["second"]);
  check("caughtUp", await subscription.caughtUp(), true);
  check("Subscription.loadEarlier", textsOf(await subscription.loadEarlier(1)), ["first"]);
  check("read", textsOf(await subscription.read(0, 10_000)).at(-1), "second");
  await reader.cancel();
  const boundary = await subscription.boundary();
  check("boundary", boundary.sequence >= sequence, true);
  const key = await subscription.key();
  check("usage", (await client.usage()).subscriptions.find((it) => it.key === key)?.items > 0, true);
  await subscription.prune({ through: boundary.lastItem });
  check("prune", await subscription.read(0, 10_000), []);
  await subscription.remove();
  check("remove", await subscription.boundary(), null);

  await client.closeLane(lane);
  check("lanes", (await collect(client.lanes({ pageSize: 4 }))).find((it) => it.lane === lane)?.status, "closed");
  check("closeLane", await codeOf(() => put(client, "late", lane)), "provider/lane-closed");
  // Nothing else wakes the leader of a quiet device.
  const follower = await tab.device.open().imports.remuda.connect("/acme");
  await put(client, "from the leader", "log");
  await world.timer(2_000);
  const isSent = put(follower, "from another tab", "log").then(() => true);
  check("append:follower", await Promise.race([isSent, world.timer(3_000)]), true);
  const startMs = world.now;
  await client.wait(500);
  check("wait", world.now - startMs >= 500, true);
}

/** One job is retried, rejected and redriven twice, and then acknowledged. */
async function manageGroup({ stage, check, guest }: Probe): Promise<void> {
  const queue = { lane: `tasks ${stage.world.now}`, group: "crew" };
  const { client } = await guest({ role: "admin", group: queue.group });
  await client.createGroup(queue);
  check("group", await codeOf(() => client.createGroup({ ...queue, group: "other" })), "provider/group-scope-denied");
  await client.updateGroup({ ...queue, maxAttempts: 3 });
  const tasks = await client.messages(queue.lane);
  await (await tasks.append("task")).durable;
  const depth = async (): Promise<number[]> => {
    const { waiting, leased, dead } = await client.readGroup(queue);
    return [waiting, leased, dead];
  };
  check("updateGroup", (await client.readGroup(queue)).config.maxAttempts, 3);

  const deliveries = client.group(queue);
  const letters = client.deadLetters(queue);
  const first = (await deliveries.next()).value;
  check("decode", tasks.decode(first.record)?.data, "task");
  await first.extend(60_000n);
  await stage.world.timer(31_000);
  check("extend", await depth(), [0, 1, 0]);
  await first.nack();
  const second = (await deliveries.next()).value;
  check("nack", second.record.attempt, 2);
  await second.reject("not now");
  const letter = (await letters.next()).value;
  check("reject", [letter.reasonText, await depth()], ["not now", [0, 0, 1]]);
  await letter.redrive();
  await (await deliveries.next()).value.reject();
  const { sequence, cycle } = (await letters.next()).value.record;
  await client.redrive({ ...queue, sequence, cycle });
  await (await deliveries.readable().getReader().read()).value.ack();
  check("ack", await depth(), [0, 0, 0]);
  await Promise.all([deliveries.return(), letters.return()]);
  await client.deleteGroup(queue);
  check("deleteGroup", await client.readGroup(queue), null);
}

/** A tail and a live view paint the next record, also as streams. */
async function paintStreams({ stage, check, guest }: Probe): Promise<void> {
  const { client } = await guest();
  const lane = `pointer ${stage.world.now}`;
  await put(client, "before", lane);
  const views = [client.tail({ lanes: [lane] }), client.live({ lanes: [lane] })];
  const painting = views.map(async (view) => {
    const reader = view.readable().getReader();
    for (let next = await reader.read(); !next.done; next = await reader.read())
      if (next.value.kind === "painted-record") return Buffer.from(next.value.payload).toString();
    return undefined;
  });
  await stage.world.timer(1_000);
  await put(client, "moved", lane);
  check("readable:painted", await Promise.all(painting), ["moved", "moved"]);
  for (const view of views) check("return", [(await view.return()).done, (await view.next()).done], [true, true]);
}

/** A document's listeners run as often as they were asked to, and its lane's records rebuild its text. After its deletion, every wait ends. */
async function followDocument({ stage, stream, check, guest, openTwice }: Probe): Promise<void> {
  const { tab, client } = await guest();
  const { yjs, Y } = tab.imports;
  const page = await openTwice({ tab, client }, `sketch ${stage.world.now}`);
  const heard: string[] = [];
  page.once("sync", () => heard.push("once"));
  page.off(
    "sync",
    page.on("sync", () => heard.push("removed")),
  );
  await page.type("text").whenDurable();
  await page.whenSynced;
  page.on("sync", () => heard.push("emitted"));
  page.emit("sync", [true]);
  check("listeners", heard, ["once", "emitted"]);
  const { document } = await yjs.lanesOf(client, page.roomname);
  const copy = new Y.Doc();
  for await (const item of client.subscribe({ lanes: [document], from: { last: 1 } })) {
    if (item.record !== "application") continue;
    Y.applyUpdate(copy, new yjs.UpdateReader().take(item.payload));
    break;
  }
  check("UpdateReader", copy.getText().toString(), "text");

  await stream.deleteDocument(page.roomname);
  const late = await guest();
  const deleted = openDocument(late.tab.imports, late.client, page.roomname);
  for (const wait of [() => deleted.whenSynced, () => deleted.whenProven(), () => deleted.whenArchived()])
    check("deleted-document", await codeOf(wait), "client/history-missing");
}

export const HOUSEKEEPING_STEPS: Record<string, StepKind> = {
  manageLane: probing(manageLane),
  manageGroup: probing(manageGroup, "standard"),
  paintStreams: probing(paintStreams, "fast"),
  followDocument: probing(followDocument, "fast"),
};
