/**
 * Appends of 100 bytes from four clients, each with 100 outstanding, beside NATS JetStream.
 * JetStream has file storage and its default sync interval of two minutes. It signs nothing, and its clients store nothing.
 */
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { createStream, generateOwnerKeys } from "remuda/admin";
import { Packer } from "remuda/pack";
import { median, print } from "../support/measuring.js";
import { freePort } from "../support/ports.js";
import { TOKEN, test } from "../support/programs.js";

const [CLIENTS, OUTSTANDING, SECONDS, ROUNDS] = [4, 100, 5, 3];
const PEER = "NATS JetStream";
const payload = new Uint8Array(100).fill(120);

/** Writes one payload. It is acknowledged when the call and then `provisional` have resolved. */
type Writer = () => Promise<{ provisional?: Promise<unknown>; durable?: Promise<unknown> }>;

/** Acknowledged payloads per second. It returns once they are durable, so that no work is left for the next round. */
async function rate(writers: Writer[]): Promise<number> {
  await Promise.all(writers.map(async (write) => (await write()).provisional));
  const startMs = performance.now();
  let count = 0;
  const loop = async (write: Writer) => {
    for (;;) {
      const ticket = await write();
      await ticket.provisional;
      count++;
      if (performance.now() >= startMs + SECONDS * 1e3) return ticket;
    }
  };
  const last = await Promise.all(writers.flatMap((write) => Array.from({ length: OUTSTANDING }, () => loop(write))));
  const perSecond = (count * 1e3) / (performance.now() - startMs);
  await Promise.all(last.map(({ durable }) => durable));
  return perSecond;
}

const each = <T>(make: () => Promise<T>): Promise<T[]> => Promise.all(Array.from({ length: CLIENTS }, make));

test("appends beside JetStream", async ({ programs }) => {
  const port = await freePort();
  await programs.start([process.env.NATS_SERVER, "-js", "-sd", "nats", "-a", "127.0.0.1", "-p", `${port}`], /is ready/);
  const peers = await each(() => programs.own(connect({ servers: `127.0.0.1:${port}` })));
  await (await jetstreamManager(peers[0])).streams.add({ name: "log", subjects: ["log"], storage: "file" });
  const ways = new Map<string, Writer[]>();
  ways.set(
    PEER,
    peers.map((peer) => jetstream(peer)).map((peer) => () => peer.publish("log", payload) as Promise<object>),
  );

  const host = await programs.host();
  // A standard append is acknowledged when it is durable, and a fast one before its checkpoint.
  for (const kind of ["standard", "fast"] as const) {
    const owner = {
      node: host.url,
      token: TOKEN,
      keys: generateOwnerKeys(),
      state: `${programs.folder}/${kind}`,
    };
    const admin = await createStream({ ...owner, name: kind, class: kind });
    const clients = await each(() => programs.own(admin.connect()));
    const packers = clients.map((client) => new Packer(client, { lane: "log" }));
    const writers = {
      ordered: clients.map((client) => () => client.append({ lane: "log", payload })),
      unordered: clients.map((client) => () => client.append({ lane: "log", payload, ordered: false })),
      "ordered and packed": packers.map((packer) => () => packer.append(payload)),
    };
    for (const [way, appends] of Object.entries(writers)) ways.set(`${kind}, ${way}`, appends);
  }

  // All take turns, so that warming up and a change in the machine's speed affect each alike.
  const rates = new Map([...ways.keys()].map((way) => [way, [] as number[]]));
  for (let round = 0; round < ROUNDS; round++)
    for (const [way, writers] of ways) rates.get(way).push(await rate(writers));
  for (const [way, own] of rates) {
    print(`appends, four clients, ${way}`, median(own), "/s");
    if (way !== PEER)
      print(`appends, four clients, ${way}, over JetStream`, median(own) / median(rates.get(PEER)), "x");
  }
});
