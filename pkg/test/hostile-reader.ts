/** A process that reads ever larger input of one shape as the owner's server does, up to the largest that it accepts. */
import * as Y from "yjs";
import { fitsHeap } from "../src/documents/capacity.js";
import { costOfContent } from "../src/documents/cost.js";
import { Replica } from "../src/yjs/replica.js";
import { applyAll, encodeState } from "../src/yjs/updates.js";
import { entryOf, SNAPSHOTS, UPDATES } from "./hostile-updates.js";

const [name, seed] = [process.argv[2], Number(process.argv[3])];

function fits(count: number): boolean {
  try {
    const { verdict, heapBytes } = costOfContent(SNAPSHOTS[name](count));
    return verdict === "within-limits" && fitsHeap(2 * heapBytes);
  } catch (error) {
    if (error.code === "client/document-too-large") return false;
    throw error;
  }
}

let count = 1 + (seed % 7);
for (const factor of [4, 1.4, 1.08]) while (fits(Math.ceil(count * factor))) count = Math.ceil(count * factor);

function read(take: (replica: Replica) => Uint8Array[]): void {
  const replica = new Replica(true);
  const view = new Y.Doc();
  applyAll(view, take(replica));
  replica.compact();
  encodeState(view);
  replica.expose();
}

read((replica) => replica.hydrate(SNAPSHOTS[name](count), { place: "" } as never));
const signed = { author: "mallory", authorship: "verified", signer: { id: "01", receivedAtMs: 1 } } as const;
if (UPDATES[name]) read((replica) => replica.add([[entryOf(UPDATES[name](count))[0], 1, signed]]).updates);
try {
  new Replica().hydrate(SNAPSHOTS[name](2 * count), { place: "" } as never);
} catch ({ code }) {
  process.stdout.write(`${count} ${code}`);
}
