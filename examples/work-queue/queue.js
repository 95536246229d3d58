import { connect } from "remuda";

const url = process.argv[2] ?? "http://127.0.0.1:8339";
const queue = { lane: "jobs", group: "workers" };
const jobs = new Set(["resize a.png", "resize b.png", "resize c.png"]);
const [producer, ...workers] = await Promise.all([connect(url), connect(url), connect(url)]);

await producer.createGroup(queue);
for (const payload of jobs) await (await producer.append({ lane: queue.lane, payload })).durable;
await producer.close();

// Each job is leased to one worker. Without an acknowledgement it is delivered again after 30 seconds.
await Promise.all(
  workers.map(async (worker, index) => {
    for await (const delivery of worker.group(queue)) {
      const job = new TextDecoder().decode(delivery.record.payload ?? undefined);
      console.log(`worker ${index + 1}: ${job}`);
      await delivery.ack();
      jobs.delete(job);
      if (jobs.size === 0) await Promise.all(workers.map((each) => each.close()));
    }
  }),
);
