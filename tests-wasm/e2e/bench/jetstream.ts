/**
 * Appends of 100 bytes from four clients, each with 100 outstanding, beside NATS JetStream.
 * JetStream has file storage and its default sync interval of two minutes. It signs nothing, and its clients store nothing.
 */
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { createStream, generateOwnerKeys } from "remuda/admin";
import { Packer } from "remuda/pack";
import { print } from "../support/measuring.js";
import { freePort } from "../support/ports.js";
import { TOKEN, test } from "../support/programs.js";

const [CLIENTS, OUTSTANDING, SECONDS] = [4, 100, 5];
const payload = new Uint8Array(100).fill(120);

/** Payloads per second. Each writer resolves when its payload is acknowledged. */
async function rate(writers: (() => Promise<unknown>)[]): Promise<number> {
  await Promise.all(writers.map((write) => write()));
  const startMs = performance.now();
  let count = 0;
  const loop = async (write: () => Promise<unknown>): Promise<void> => {
    for (; performance.now() < startMs + SECONDS * 1e3; count++) await write();
  };
  await Promise.all(writers.flatMap((write) => Array.from({ length: OUTSTANDING }, () => loop(write))));
  return (count * 1e3) / (performance.now() - startMs);
}

const each = <T>(make: () => Promise<T>): Promise<T[]> => Promise.all(Array.from({ length: CLIENTS }, make));

test("appends beside JetStream", async ({ programs }) => {
  const port = await freePort();
  await programs.start([process.env.NATS_SERVER, "-js", "-sd", "nats", "-a", "127.0.0.1", "-p", `${port}`], /is ready/);
  const peers = await each(() => programs.own(connect({ servers: `127.0.0.1:${port}` })));
  await (await jetstreamManager(peers[0])).streams.add({ name: "log", subjects: ["log"], storage: "file" });
  const peerRate = await rate(peers.map((peer) => jetstream(peer)).map((peer) => () => peer.publish("log", payload)));
  print("appends, four clients, NATS JetStream", peerRate, "/s");

  const host = await programs.host();
  // A standard append is acknowledged when it is durable, and a fast one before its checkpoint.
  for (const kind of ["standard", "fast"] as const) {
    const owner = { node: host.url, token: TOKEN, keys: generateOwnerKeys(), state: `${programs.folder}/${kind}` };
    const admin = await createStream({ ...owner, name: kind, class: kind, encrypted: true });
    const clients = await each(() => programs.own(admin.connect()));
    const packers = clients.map((client) => new Packer(client, { lane: "log" }));
    const ways = {
      ordered: clients.map((client) => () => client.append({ lane: "log", payload })),
      unordered: clients.map((client) => () => client.append({ lane: "log", payload, ordered: false })),
      "ordered and packed": packers.map((packer) => () => packer.append(payload)),
    };
    for (const [way, appends] of Object.entries(ways)) {
      const ours = await rate(appends.map((append) => async () => (await append()).provisional));
      print(`appends, four clients, ${kind}, ${way}`, ours, "/s");
      print(`appends, four clients, ${kind}, ${way}, over JetStream`, ours / peerRate, "x");
    }
    await Promise.all(clients.map((client) => client.close()));
  }
});
