/** Inputs just below and just above those limits of `pkg/docs/reference/limits.md` that take megabytes or hundreds of calls. */
import type { Remuda } from "remuda";
import { openDocument, put } from "../../support/team.js";
import { CHUNK_BYTES, SIZES } from "./limits.js";
import { codeOf, type Probe, probing } from "./probe.js";
import type { StepKind } from "./step.js";

const MIB = 1 << 20;
const LANE = "bulk";

const times = <T>(length: number, make: (index: number) => T): T[] => Array.from({ length }, (_, at) => make(at));

/** The first `count` payloads of the lane. */
async function readPayloads(client: Remuda, count: number): Promise<Buffer[]> {
  const payloads: Buffer[] = [];
  for await (const item of client.subscribe({ lanes: [LANE], from: "start", onGap: "accept" }))
    if (item.record === "application" && payloads.push(Buffer.from(item.payload)) === count) break;
  return payloads;
}

/** An offline page fills its outbox and crashes. The next page sends every accepted append in order, and has room again. */
async function fillOutbox({ tenant, check, guest }: Probe, count: number, bytes: number): Promise<void> {
  const { tab, client } = await guest();
  await put(client, "connected", "log");
  tab.device.setOnline(false);
  const append = (number: number): Promise<unknown> =>
    client.append({ lane: LANE, payload: `${number}`.padEnd(bytes) });
  await Promise.all(times(count, append));
  check("limit:outbox", await codeOf(() => append(-1)), "store/outbox-full");
  await tab.crash();
  tab.device.setOnline(true);
  const next = await tab.device.open().imports.remuda.connect(`/${tenant.name}`);
  check("limit:outbox:sent", (await readPayloads(next, count)).map(Number), times(count, Number));
  await put(next, "room", LANE);
}

const queueManyAppends = (probe: Probe): Promise<void> => fillOutbox(probe, 1_024, 0);

/** With their headers, 64 of these payloads are just below 16 MiB. */
const queueLargeAppends = (probe: Probe): Promise<void> => fillOutbox(probe, 64, MIB / 4 - 512);

/** The payload that no longer fits a packed record starts the next one. */
async function fillPack({ check, guest }: Probe): Promise<void> {
  const { tab, client } = await guest();
  const { Packer, unpack } = tab.imports.pack;
  const packer = new Packer(client, { lane: LANE, maxBytes: SIZES.belowRecord });
  // A packed record has a header of 3 bytes, and 4 bytes for the length of each payload.
  const limit = Math.floor((SIZES.belowRecord - 3) / 4);
  await Promise.all(times(limit + 1, () => packer.append("")));
  const counts = (await readPayloads(client, 2)).map((payload) => unpack(payload).length);
  check("limit:pack", counts, [limit, 1]);
}

/** The largest file returns whole. `meetFileLimits` has the one above it. */
async function putLargestFile({ check, guest }: Probe): Promise<void> {
  const { tab, client } = await guest();
  const { putFile, getFile, deleteFile } = tab.imports.files;
  const options = { lane: LANE, cache: false };
  const chunk = Buffer.alloc(CHUNK_BYTES, "file");
  const file = new Blob(Array((256 * MIB) / CHUNK_BYTES).fill(new Blob([chunk])));
  const reference = await putFile(client, file, options);
  let equalBytes = 0;
  for await (const part of await getFile(client, reference, options)) if (chunk.equals(part)) equalBytes += part.length;
  check("limit:file:read", equalBytes, 256 * MIB);
  await deleteFile(client, reference);
}

/** A document just below 64 MiB is archived. Just above, its writer is told, and a newcomer still reads every edit. */
async function growSnapshot({ stream, check, guest }: Probe): Promise<void> {
  const margin = 4_096;
  const writer = await guest();
  const page = openDocument(writer.tab.imports, writer.client, "scans");
  const add = (bytes: number): Promise<string> => {
    page.doc.getArray("scans").push([new Uint8Array(bytes)]);
    return codeOf(() => page.whenDurable().then(() => page.whenArchived()));
  };
  const sizes = [64 * MIB - margin, margin];
  check("limit:snapshot", [await add(sizes[0]), await add(sizes[1])], ["ok", "client/snapshot-refused"]);
  await writer.tab.close();
  const reader = await guest({ role: "viewer" });
  const copy = openDocument(reader.tab.imports, reader.client, "scans");
  await copy.whenSynced;
  const read = copy.doc.getArray<Uint8Array>("scans").map(({ length }) => length);
  check("limit:snapshot:read", read, sizes);
  await reader.tab.close();
  await stream.deleteDocument("scans");
}

/** An edit of just under two million objects reaches a server. Its writer is told that a larger one does not. */
async function pasteManyObjects({ owner, stream, check, guest }: Probe): Promise<void> {
  const { tab, client } = await guest();
  const paste = (name: string, count: number): Promise<string> => {
    const page = openDocument(tab.imports, client, name);
    page.doc.getMap("map").set("cells", Array(count).fill(new Uint8Array()));
    return codeOf(() => page.whenDurable());
  };
  // Each buffer counts as 0.82 objects.
  const below = 2_400_000;
  check(
    "limit:objects",
    [await paste("below", below), await paste("above", 2_480_000)],
    ["ok", "client/document-too-large"],
  );
  await tab.close();
  const doc = await owner.process.imports.keeper.readDocument(stream, "below");
  check("limit:objects:read", doc.getMap<object[]>("map").get("cells").length, below);
  await stream.deleteDocument("below");
}

const rare = (...args: Parameters<typeof probing>): StepKind => ({ ...probing(...args), isProbe: false, isRare: true });

export const LARGE_LIMIT_STEPS: Record<string, StepKind> = {
  queueManyAppends: rare(queueManyAppends),
  queueLargeAppends: rare(queueLargeAppends),
  fillPack: rare(fillPack),
  putLargestFile: rare(putLargestFile),
  growSnapshot: rare(growSnapshot, "fast"),
  pasteManyObjects: rare(pasteManyObjects, "fast"),
};
