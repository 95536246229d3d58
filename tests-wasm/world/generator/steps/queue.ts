/** The work queue of a standard stream: pages post jobs, and workers handle them. */
import type { Delivery } from "remuda";
import { GRANT_MS } from "../model.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";
import { DURATIONS, inTab, make, type StepKind, TABS } from "./step.js";
import { appendOptions, track } from "./user.js";

export const QUEUE = { lane: "jobs", group: "workers" };
/** A slow handler outlasts its first lease. A failing one throws at each job's first attempt. */
const HANDLERS_MS = { quick: 200, failing: 200, slow: 40_000 };
/** An acknowledgement reaches an undisturbed provider within this time. */
const ACKNOWLEDGE_MS = 1_000;

/** Whether a worker may have lost its session or its stream since `sinceMs`. */
function isDisturbed({ model, world }: Stage, sinceMs: number): boolean {
  return (
    world.now - sinceMs > GRANT_MS / 2 ||
    Boolean(model.tenants.acme.deletion) ||
    (["outage", "clock"] as const).some((cause) => model.had(cause, "provider", sinceMs)) ||
    (["revocation", "copy", "restore"] as const).some((cause) => model.had(cause, "acme", sinceMs))
  );
}

/** A job goes to a second handler only if the first has failed, or its worker has died or was disturbed. */
function checkLease(stage: Stage, job: string): void {
  const [{ model, claimedJobs }, item] = [stage, stage.model.items.get(job)];
  const claim = claimedJobs.get(job);
  if (!claim || !item || item.records.length > 1 || isDisturbed(stage, claim.workerStartMs)) return;
  model.report(stage.handledJobs.has(job) ? "delivery/job-twice" : "access/lease-shared", `a worker gets ${job} again`);
}

/** Works on jobs until `until` settles, and then dies. */
export async function work(stage: Stage, until: Promise<unknown>, handler = "quick"): Promise<void> {
  const [{ world, claimedJobs }, process] = [stage, stage.world.process("worker")];
  const [workerStartMs, unsettled] = [world.now, new Set<string>()];
  const handle = async ({ record }: Delivery): Promise<void> => {
    const job = new TextDecoder().decode(record.payload);
    checkLease(stage, job);
    if (handler === "failing" && record.attempt === 1) throw new Error("The handler has failed.");
    claimedJobs.set(job, { workerStartMs });
    unsettled.add(job);
    await new Promise((resolve) => process.realm.scope.setTimeout(resolve, HANDLERS_MS[handler]));
    stage.handledJobs.add(job);
    process.realm.scope.setTimeout(() => unsettled.delete(job), ACKNOWLEDGE_MS);
  };
  const consume = async (): Promise<void> => {
    const client = await process.imports.remuda.connect(`${stage.device("w").origin}/acme`, { token: "worker" });
    await client.consume({ ...QUEUE, onError: () => undefined }, handle);
  };
  // A supervisor restarts a worker that has failed.
  const run = (): unknown =>
    consume().catch((thrown) => (thrown?.code ? process.realm.scope.setTimeout(run, 5_000) : Promise.reject(thrown)));
  run();
  await until;
  process.kill();
  for (const job of unsettled) claimedJobs.delete(job);
}

function post(stage: Stage, visit: Visit): Promise<void> {
  const item = make(stage, visit, "job");
  return track(
    stage,
    item,
    visit.client.append({ lane: QUEUE.lane, payload: item.text, ...appendOptions(stage, item) }),
  );
}

export const QUEUE_STEPS: Record<string, StepKind> = {
  post: { args: [TABS], streamClass: "standard", isEveryday: true, isProbe: true, run: inTab("send", post) },
  work: {
    args: [DURATIONS, Object.keys(HANDLERS_MS)],
    streamClass: "standard",
    run: (stage, ms, handler) => work(stage, stage.lasting(ms), handler),
  },
  /** A second worker joins the first, and both stay for longer than a lease. */
  workTogether: {
    args: [Object.keys(HANDLERS_MS)],
    streamClass: "standard",
    isProbe: true,
    needs: ["post"],
    blocks: true,
    async run(stage, handler) {
      const end = stage.world.sleep(45_000);
      const first = work(stage, end, handler);
      await stage.world.sleep(1_000);
      await Promise.all([first, work(stage, end)]);
    },
  },
  /** A worker dies while it handles the job that was just posted. */
  workBriefly: {
    args: [TABS, ["50", "150"]],
    isEveryday: true,
    streamClass: "standard",
    run: inTab("send", (stage, visit, ms) => {
      const posting = stage.world.timer(1_000).then(() => visit.isOpen && !visit.isAway && post(stage, visit));
      const ending = Promise.race([posting.then(() => stage.world.timer(Number(ms))), stage.lasting(5_000)]);
      return Promise.all([posting, work(stage, Promise.allSettled([ending]))]);
    }),
  },
};
