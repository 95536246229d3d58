/** A quiet lane in a busy fast stream, and the traffic of a newcomer who reads its latest messages. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { createStream } from "remuda/admin";
import { startHosted } from "./hosted.js";
import type { Programs } from "./programs.js";

/** The feed has the messages 0 to 99. Each record is a batch, and the other batches lie evenly between them. */
export async function readQuietLane(programs: Programs, batches: number) {
  let [port, bytes] = [0, 0];
  const proxy = createServer({ noDelay: true }, (client) => {
    const provider = connect({ port, host: "127.0.0.1", noDelay: true }).on("data", ({ length }) => (bytes += length));
    for (const [from, to] of [
      [client, provider],
      [provider, client],
    ])
      from.on("error", () => to.destroy()).pipe(to);
  }).listen(0, "127.0.0.1");
  programs.cleanups.push(() => proxy.close());
  await once(proxy, "listening");
  const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const config = { retentionMs: Infinity, fastBatchMaxRecords: 1 };
  const team = await startHosted(programs, { encrypted: true, authors: true, config }, ["--url", url]);
  port = Number(new URL(team.host.url).port);
  team.admin = await createStream({ ...team.owner, node: url, encrypted: true });

  const writer = await team.join("writer");
  const written = await writer.messages<number>("feed");
  const tickets = [];
  for (let number = 0; number < 100; number++) {
    const edits = Array.from({ length: batches / 100 - 1 }, () => writer.append({ lane: "busy", payload: "an edit" }));
    const round = await Promise.all([written.append(number), ...edits]);
    await Promise.all(round.map((ticket) => ticket.provisional));
    // The outbox holds 1,024 appends.
    if (tickets.push(...round) >= 500 || number === 99) await Promise.all(tickets.splice(0).map((it) => it.durable));
  }
  await writer.close();

  bytes = 0;
  const feed = await (await team.join("reader")).messages<number>("feed", { from: { last: 50 } });
  const latest = [];
  for await (const message of feed) if (latest.push(message) === 50) break;
  await feed.subscription.caughtUp();
  return { team, feed, latest, bytes };
}
