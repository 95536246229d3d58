/** The parts of the application beside the chat and the document: files, jobs, packing, presence, a tail and a bot. */
import { wasDisturbed } from "../checks/calls.js";
import { confirmDurable } from "../checks/log.js";
import { describe, type Item, SECRET } from "../model.js";
import { rawClient } from "../raw-client.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";
import { type Action, DURATIONS, inTab, make, type StepKind, TABS } from "./step.js";
import { send, track } from "./user.js";

export const QUEUE = { lane: "jobs", group: "workers" };
/** A large file has two chunks. */
const FILE_BYTES = { small: 0, large: 600_000 };

/** Works on jobs until `until` settles, and then dies. */
export async function work(stage: Stage, until: Promise<unknown>): Promise<void> {
  const process = stage.world.process("worker");
  const consume = async (): Promise<void> => {
    const client = await process.imports.remuda.connect(`${stage.device("w").origin}/acme`, { token: "worker" });
    await client.consume({ ...QUEUE, onError: () => undefined }, async ({ record }) => {
      await new Promise((resolve) => process.realm.scope.setTimeout(resolve, 200));
      stage.handledJobs.add(new TextDecoder().decode(record.payload));
    });
  };
  // A supervisor restarts a worker that has failed.
  const run = (): unknown =>
    consume().catch((thrown) => (thrown?.code ? process.realm.scope.setTimeout(run, 5_000) : Promise.reject(thrown)));
  run();
  await until;
  process.kill();
}

function post(stage: Stage, visit: Visit): Promise<void> {
  const item = make(stage, visit, "job");
  return track(stage, item, visit.client.append({ lane: QUEUE.lane, payload: item.text }));
}

const upload: Action = async (stage, visit, size) => {
  const item = make(stage, visit, "file");
  const content = item.text.padStart(FILE_BYTES[size] ?? 0);
  const reference = await visit.tab.imports.files.putFile(visit.client, new Blob([content]), { lane: "chat" });
  stage.files.set(item, { reference, content });
  item.storedAtMs = stage.world.now;
  confirmDurable(stage, visit.device, item);
};

const pack: Action = (stage, visit) => {
  const packer = new visit.tab.imports.pack.Packer(visit.client, { lane: "packed" });
  const items = [1, 2, 3].map((): Item => make(stage, visit, "packed"));
  return Promise.all(items.map((item) => track(stage, item, packer.append(item.text))));
};

/** A tail that has had a second to start paints the page's next message. */
const tail: Action = async (stage, visit) => {
  const [{ world, model }, painted, stop] = [stage, [] as string[], new AbortController()];
  const startMs = world.now;
  const paint = async (): Promise<void> => {
    for await (const { payload } of visit.client.tail({ lanes: ["chat"], signal: stop.signal }))
      if (payload) painted.push(Buffer.from(payload).toString());
  };
  const write = async (): Promise<void> => {
    await world.timer(3_000);
    if (!visit.isOpen || visit.isAway) return;
    const item = make(stage, visit, "message");
    await send(stage, visit, item);
    await world.timer(1_000);
    if (visit.isOpen && !painted.join().includes(item.text) && !wasDisturbed(stage, visit, startMs))
      model.report("delivery/tail-misses", `${visit} does not paint ${describe(item)}`);
  };
  const painting = paint().catch((thrown) => stop.signal.aborted || Promise.reject(thrown));
  await Promise.all([painting, write().finally(() => stop.abort())]);
};

/** The bot has explicit options, so it signs nothing. */
async function bot(stage: Stage): Promise<void> {
  const visit = await stage.use("r");
  if (!visit || !stage.site.answers.has("r/acme")) return;
  // The bot has no `renewGrant`, and no application that would load it again.
  visit.isDishonest = true;
  const talk = async (): Promise<void> => {
    const [client, item] = [await rawClient(stage, visit), stage.model.add("message", visit)];
    await (await client.append({ lane: await visit.client.lane("chat"), payload: JSON.stringify(item.text) })).durable;
    confirmDurable(stage, visit.device, item);
  };
  await Promise.race([visit.attempt("bot", talk), stage.world.timer(10_000)]);
  await visit.tab.close();
}

export const FEATURE_STEPS: Record<string, StepKind> = {
  upload: { args: [TABS, ["small", "small", "large"]], isEveryday: true, isProbe: true, run: inTab("putFile", upload) },
  post: { args: [TABS], streamClass: "standard", isEveryday: true, isProbe: true, run: inTab("send", post) },
  work: { args: [DURATIONS], streamClass: "standard", run: (stage, ms) => work(stage, stage.lasting(ms)) },
  /** A worker dies while it handles the job that was just posted. */
  workBriefly: {
    args: [TABS, ["50", "150"]],
    streamClass: "standard",
    run: inTab("send", (stage, visit, ms) => {
      const posting = stage.world.timer(1_000).then(() => visit.isOpen && !visit.isAway && post(stage, visit));
      const ending = Promise.race([posting.then(() => stage.world.timer(Number(ms))), stage.lasting(5_000)]);
      return Promise.all([posting, work(stage, Promise.allSettled([ending]))]);
    }),
  },
  pack: { args: [TABS], isProbe: true, run: inTab("send", pack) },
  tail: { args: [TABS], streamClass: "fast", isProbe: true, run: inTab("tail", tail) },
  presence: {
    args: [TABS],
    isProbe: true,
    run: inTab("presence", async ({ world }, visit) => {
      const state = `${SECRET}${visit.device} at ${world.now}`;
      visit.room ??= visit.tab.imports.presence.presence(visit.client, { lane: "chat", state });
      visit.room.set(state);
    }),
  },
  bot: { args: [], isProbe: true, run: bot },
};
