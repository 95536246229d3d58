/** Plays one history, with the checks after every event. */
import { World } from "../support/world.js";
import { checkAccess } from "./checks/access.js";
import { checkDocument } from "./checks/assurances.js";
import { checkChat } from "./checks/delivery.js";
import { confirmDurable } from "./checks/log.js";
import { readSettings } from "./checks/settings.js";
import { Coverage, count } from "./coverage.js";
import { CALM, type Feature, type History, parseStep } from "./history.js";
import type { Violation } from "./model.js";
import { calm, rest, settle, waitFor } from "./settle.js";
import { Stage } from "./stage.js";
import { STEPS } from "./steps/index.js";
import { OWNER_STEPS } from "./steps/owner.js";
import { QUEUE } from "./steps/queue.js";
import { skip } from "./steps/time.js";

/** The share of the reads that a flaky provider refuses. */
const FLAKY_SHARE = 0.4;
/** The provider skips more than 32. */
const TYPED_BATCHES = 36;

function inspect(stage: Stage): void {
  const { machine } = stage.world.clock;
  for (const visit of stage.tabs.values()) {
    if (!visit.isOpen || visit.isAway) continue;
    // A task of another machine changes no document of this one.
    const mayHaveChanged = visit.hasNews || !machine || machine === visit.tab.device;
    if (mayHaveChanged && visit.page && !visit.isSpoiled) checkDocument(stage, visit);
    if (!visit.hasNews) continue;
    visit.hasNews = false;
    // A page shows only durable messages.
    for (const item of visit.messages.flatMap(({ data }) => stage.model.items.get(data) ?? []))
      confirmDurable(stage, visit.device, item);
    checkChat(stage, visit);
    checkAccess(stage, visit);
  }
}

async function typeAhead({ site, model }: Stage): Promise<void> {
  const owner = site.command();
  const client = await (await owner.stream(model.tenants.acme)).connect();
  for (let left = TYPED_BATCHES; left > 0; left--)
    await (await client.append({ lane: "log", payload: "filler" })).durable;
  owner.process.kill();
}

async function prepare(stage: Stage, { steps }: History): Promise<void> {
  await stage.site.start();
  if (stage.features.has("standard")) {
    const owner = stage.site.command();
    await (await (await owner.stream(stage.model.tenants.acme)).connect()).createGroup({
      ...QUEUE,
      ...stage.options.draw("createGroup"),
    });
    owner.process.kill();
    stage.site.backUp();
  }
  const { acme } = stage.model.tenants;
  acme.firstSettings = await readSettings(stage, acme);
  if ([...stage.features].some((it) => it.startsWith("configure."))) {
    await OWNER_STEPS.configure.run(stage, acme.name, "command", "retainedBytesLimit");
    await stage.world.sleep(1);
    stage.site.backUp();
  }
  if (stage.features.has("old")) await skip(stage, "retention");
  if (stage.features.has("typed")) await typeAhead(stage);
  for (const victim of stage.features.has("flaky") ? ["a", "b"] : []) {
    const random = stage.world.random.fork(`flaky ${victim}`);
    stage.liar.lies.add({ victim, about: "reads", manner: "refuse", share: FLAKY_SHARE, random });
  }
  stage.liar.isCold = stage.features.has("cold");
  if (steps.some((step) => step.startsWith("collude"))) await stage.use("m");
}

/** With `until`, it stops at the first violation that it accepts. */
export async function play(
  history: History,
  coverage = new Coverage(),
  until?: (violation: Violation) => boolean,
): Promise<Violation[]> {
  const world = new World(`history ${history.seed}`);
  const stage = new Stage(world, new Set(history.setup.split(" ") as Feature[]), coverage);
  const { model } = stage;
  for (const feature of stage.features) model.happened.add(feature);
  const running = new Set<{ kind: string }>();
  const story = async (): Promise<void> => {
    await prepare(stage, history);
    for (const step of history.steps) {
      const { kind, args, gapMs } = parseStep(step);
      if (process.env.REMUDA_TRACE) process.stderr.write(`${world.now} == ${step}\n`);
      if (kind === CALM && !(await calm(stage))) return;
      const started = kind !== CALM && STEPS[kind].run(stage, ...args);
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
        if (stage.calm.signal.aborted) await waitFor(stage, () => !running.has(entry));
        if (stage.calm.signal.aborted && !(await rest(stage))) return;
      }
      await world.sleep(gapMs);
    }
    if (stage.calm.signal.aborted || (await calm(stage))) await settle(stage, coverage);
  };
  const found = new Promise<void>((resolve) => {
    world.clock.afterTask = () => {
      inspect(stage);
      if (until && model.violations.size > 0 && [...model.violations.values()].some(until)) resolve();
    };
  });
  await world
    .run(() => Promise.race([story(), found]))
    .catch((thrown) => model.report(`crash/${thrown?.code ?? thrown?.message}`, thrown?.stack));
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
  for (const [name, { size }] of model.excuses) count(coverage.excuses, name, size);
  return [...model.violations.values()];
}
