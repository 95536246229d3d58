/** Everything that a stream holds, as its owner reads it. It names no id that a copy changes. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { openStream } from "remuda/admin";
import { getFileBlob, listFiles } from "remuda/files";
import { RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { textOf } from "./devices.mjs";

const byEntry = async (keys, read) => Object.fromEntries(await Promise.all(keys.map(read)));

/** Each part gets the owner's `stream` and `client`, the `team`, and the name of each lane that has one. */
export const PARTS = {
  async settings({ stream }) {
    const { deliveryClass, encrypted, config } = (await stream.read()).stream;
    return { deliveryClass, encrypted, config };
  },

  async members({ stream }) {
    return (await stream.members()).flatMap(({ user, isRemoved }) => (isRemoved ? [] : user)).sort();
  },

  lanes: ({ lanes }) => Object.fromEntries([...lanes.values()].map(({ name, status }) => [name, status])),

  /** In the order of the stream. Older ones may expire between two inventories. */
  async records({ client, lanes, isRecent }) {
    const subscription = client.subscribe({ lanes: "all", from: "start", onGap: "accept" });
    await subscription.caughtUp();
    return (await subscription.read(0, 1 << 30))
      .filter(({ record, lane }) => record === "application" && lanes.has(lane))
      .map((item) => [lanes.get(item.lane).name, textOf(item), item.messageId, item.author])
      .filter(([lane, text]) => isRecent(lane, text));
  },

  documents: ({ client, team, name }) =>
    byEntry(name === "fast" ? team.documents : [], async (room) => {
      const provider = new RemudaProvider(client, room, new Y.Doc());
      await provider.whenSynced;
      const text = provider.doc.getText().toJSON();
      provider.doc.destroy();
      return [room, text];
    }),

  async files({ client, team, name }) {
    const listed = [];
    for await (const file of listFiles(client)) listed.push(file.hash);
    return byEntry(listed, async (id) => {
      const blob = await getFileBlob(
        client,
        team.files[name].find((it) => it.hash === id),
      );
      return [id, hash("sha256", Buffer.from(await blob.arrayBuffer()))];
    });
  },

  groups: ({ client, team, name, isRecent }) =>
    byEntry(name === "standard" ? team.groups : [], async (group) => {
      const status = await client.readGroup(group);
      const { lane: _, start: __, ...settings } = status?.config ?? {};
      // Older jobs and dead letters may expire between two inventories.
      const depth = status && isRecent(group.lane) && { unfinished: status.waiting + status.leased, dead: status.dead };
      return [`${group.lane}/${group.group}`, status && { ...settings, ...depth }];
    }),
};

/** `isRecent` takes a lane's name, and perhaps a record's text. */
export async function takeInventory(team, owner, name, isRecent) {
  const stream = await openStream({ ...owner, name });
  const client = await stream.connect();
  try {
    const names = await byEntry(team.lanes, async (lane) => [await client.lane(lane), lane]);
    const lanes = new Map();
    for await (const { lane, status } of client.lanes())
      if (lane in names) lanes.set(lane, { name: names[lane], status });
    const context = { stream, client, team, name, lanes, isRecent };
    return await byEntry(Object.entries(PARTS), async ([part, read]) => [part, await read(context)]);
  } finally {
    await client.close();
  }
}

/** The inventory must have every entry of the model. */
export function requireModel(inventory, { records = {}, ...parts }) {
  for (const [lane, texts] of Object.entries(records))
    assert.deepEqual(
      inventory.records.flatMap(([name, text]) => (name === lane ? text : [])),
      texts,
      `lane ${lane}`,
    );
  for (const [part, entries] of Object.entries(parts))
    for (const [key, expected] of Object.entries(entries)) {
      const found = inventory[part][key];
      assert.deepEqual(found, expected instanceof Object ? { ...found, ...expected } : expected, `${part}: ${key}`);
    }
}
