/** Writes and reads the records of a document's lane without a provider. */
import * as Y from "yjs";
import { decode, encode, UPDATE } from "../../../pkg/src/documents/message.js";
import { startDemoTeam } from "./demo-members.js";
import type { World } from "./world.js";

/** Records stay provisional for a second. */
export const SLOW_BATCHES = ["--batch-ms", "1000"];

/** A record that appends `text` to `doc`. By default it depends on no other record. */
export function written(text: string, doc = Object.assign(new Y.Doc(), { clientID: text.charCodeAt(0) })): Uint8Array {
  const before = Y.encodeStateVector(doc);
  doc.getText().insert(doc.getText().length, text);
  return encode(UPDATE, [], Y.encodeStateAsUpdate(doc, before));
}

/** The text that the update in a record inserts. */
export function insertedBy({ payload }: { payload: Uint8Array }): string {
  const { structs } = Y.decodeUpdate(decode(payload).bytes);
  return structs.map((struct) => (struct instanceof Y.Item ? struct.content.getContent().join("") : "")).join("");
}

/** A member whose document is synced, and a writer who appends raw records to its lane. */
export async function startDocument(world: World, ...flags: string[]) {
  const team = startDemoTeam(world, ...flags);
  const [member, writer] = [team.join(), team.join()];
  await member.sync();
  // The first edit creates the lane.
  member.page.doc.getMap("meta").set("created", true);
  await member.page.whenArchived();
  const [lane, client] = [await writer.lane(), await writer.connection()];
  return {
    ...team,
    member,
    writer,
    page: member.page,
    append: (payload: Uint8Array) => client.append({ lane, payload }),
    /** The inserted text of each durable record after the first. */
    async log(): Promise<string[]> {
      const reader = await team.join().connection();
      const texts: string[] = [];
      const closed = world.sleep(3_000).then(() => reader.close());
      for await (const item of reader.subscribe({ lanes: [lane], verification: "scoped-proofs", from: "start" }))
        if (item.record === "application") texts.push(insertedBy(item));
      await closed;
      return texts.slice(1);
    },
  };
}
