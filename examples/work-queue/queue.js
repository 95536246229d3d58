import { connect } from "remuda";

const url = process.argv[2] ?? "http://127.0.0.1:8339";
const queue = { lane: "jobs", group: "workers" };
const jobs = new Set(["resize a.png", "resize b.png", "resize c.png"]);
const [producer, ...workers] = await Promise.all([connect(url), connect(url), connect(url)]);

await producer.createGroup(queue);
const outgoing = await producer.messages(queue.lane);
for (const job of jobs) await (await outgoing.append(job)).durable;
await producer.close();

// Each job is leased to one worker. Without an acknowledgement it is delivered again after 30 seconds.
await Promise.all(
  workers.map(async (worker, index) => {
    const incoming = await worker.messages(queue.lane, { parse: String });
    for await (const delivery of worker.group(queue)) {
      const job = incoming.decode(delivery.record)?.data ?? "unreadable";
      console.log(`worker ${index + 1}: ${job}`);
      await delivery.ack();
      jobs.delete(job);
      if (jobs.size === 0) await Promise.all(workers.map((each) => each.close()));
    }
  }),
);
