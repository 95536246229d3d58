/** Plays one history, with the checks after every event. */
import { World } from "../support/world.js";
import { checkAccess } from "./checks/access.js";
import { checkAccusations } from "./checks/accusations.js";
import { checkDocument } from "./checks/assurances.js";
import { checkChat } from "./checks/delivery.js";
import { Coverage } from "./coverage.js";
import { type Feature, type History, parseStep } from "./history.js";
import type { Violation } from "./model.js";
import { settle } from "./settle.js";
import { Stage } from "./stage.js";
import { STEPS } from "./steps/index.js";
import { QUEUE } from "./steps/user.js";

function inspect(stage: Stage): void {
  for (const visit of stage.tabs.values()) {
    if (!visit.isOpen || visit.isAway) continue;
    // A dishonest member can spoil its own copy.
    if (visit.page && !"mv".includes(visit.device)) checkDocument(stage, visit);
    if (!visit.hasNews) continue;
    visit.hasNews = false;
    // A page shows only durable messages.
    for (const { data } of stage.model.deceived.has(visit.device) ? [] : visit.messages)
      if (stage.model.items.has(data)) stage.model.markDurable(stage.model.items.get(data));
    checkChat(stage, visit);
    checkAccess(stage, visit);
  }
}

async function prepare(stage: Stage, { steps }: History): Promise<void> {
  await stage.site.start();
  if (stage.features.has("standard")) {
    const owner = stage.site.command();
    await (await (await owner.stream(stage.model.tenants.acme)).connect()).createGroup(QUEUE);
    owner.process.kill();
    stage.site.backUp();
  }
  if (steps.some((step) => step.startsWith("collude"))) await stage.use("m");
}

/** With `until`, it stops at the first violation of that symptom. */
export async function play(history: History, coverage = new Coverage(), until?: string): Promise<Violation[]> {
  const world = new World(`history ${history.seed}`);
  const stage = new Stage(world, new Set(history.setup.split(" ") as Feature[]), coverage);
  const { model } = stage;
  const running = new Set<{ kind: string }>();
  const story = async (): Promise<void> => {
    await prepare(stage, history);
    for (const step of history.steps) {
      const { kind, args, gapMs } = parseStep(step);
      if (process.env.REMUDA_TRACE) process.stderr.write(`${world.now} == ${step}\n`);
      const started = STEPS[kind].run(stage, ...args);
      if (started) {
        const entry = { kind };
        model.happened.add(kind);
        coverage.countStep(
          kind,
          Array.from(running, (it) => it.kind),
        );
        running.add(entry);
        void started.then(() => running.delete(entry));
        if (STEPS[kind].blocks) await started;
      }
      await world.sleep(gapMs);
    }
    await settle(stage);
  };
  const found = new Promise<void>((resolve) => {
    world.clock.afterTask = () => {
      inspect(stage);
      if (model.violations.has(until)) resolve();
    };
  });
  stage.onVisitEnd = (visit) => checkAccusations(stage, visit);
  await world
    .run(() => Promise.race([story(), found]))
    .catch((thrown) => model.report(`crash/${thrown?.code ?? thrown?.message}`, thrown?.stack));
  for (const visit of stage.visits) checkAccusations(stage, visit);
  if (process.env.REMUDA_TRACE)
    for (const visit of stage.tabs.values()) {
      const shown = [
        ...visit.messages.map(({ data }) => data),
        ...visit.edits,
        ...visit.skipped.map((it) => it.reason),
      ];
      process.stderr.write(`== ${visit}: ${shown.join(" ")}\n`);
    }
  coverage.histories += 1;
  return [...model.violations.values()];
}
