/** The end of a history: the faults stop, users return to their devices, and a newcomer reads each tenant. */
import { checkEvidence } from "./checks/accusations.js";
import { lagOf } from "./checks/convergence.js";
import { checkDeletion } from "./checks/deletion.js";
import { checkGaps, missingFrom } from "./checks/delivery.js";
import { checkDecisions, reportUnfinished } from "./checks/owner-calls.js";
import { describe, type Item, type Tenant } from "./model.js";
import type { Stage } from "./stage.js";
import { edit, send, work } from "./steps/user.js";
import type { Visit } from "./visit.js";

/** This exceeds the longest stall, timeout and back-off together. */
const PATIENCE_MS = 150_000;

async function waitFor({ world }: Stage, holds: () => unknown, limitMs = PATIENCE_MS): Promise<boolean> {
  for (const startMs = world.now; !holds(); await world.sleep(50 + Math.floor((world.now - startMs) / 10)))
    if (world.now - startMs > limitMs) return false;
  return true;
}

export async function settle(stage: Stage): Promise<void> {
  const { model, site } = stage;
  stage.calm.abort();
  site.giveBackState();
  for (const visit of stage.visits) stage.comeBack(visit);
  if (!(await waitFor(stage, () => site.pending.size === 0, 2 * PATIENCE_MS))) return reportUnfinished(stage);

  const tenants = Object.values(model.tenants);
  const living = tenants.filter(({ exists, deletion }) => exists && !deletion);
  for (const tenant of living) if (!(await writeLast(stage, tenant))) return;
  if (!(await waitFor(stage, () => stage.visits.every((visit) => !lagOf(stage, visit)))))
    for (const lag of stage.visits.map((visit) => lagOf(stage, visit))) if (lag) model.report(...lag);
  for (const visit of stage.visits) checkGaps(stage, visit);
  for (const visit of stage.visits.filter(({ isOpen }) => isOpen)) await checkEvidence(stage, visit);

  for (const tenant of living) await deliver(stage, tenant);
  for (const tenant of living) await checkDecisions(stage, tenant);
  for (const tenant of tenants.filter((it) => it.deletion ?? it.documentDeletion)) {
    const newcomer = tenant.deletion ? await newcomerOf(stage, tenant) : stage.tabs.get(`w ${tenant.name}`);
    await stage.world.sleep(3_000);
    checkDeletion(stage, tenant, newcomer);
  }
}

const newcomerOf = (stage: Stage, tenant: Tenant): Promise<Visit> => stage.load(`w ${tenant.name}`, { tenant });

/** A newcomer writes, so that each open page has something to receive after the faults. */
async function writeLast(stage: Stage, tenant: Tenant): Promise<boolean> {
  await newcomerOf(stage, tenant);
  const current = (): Visit => stage.tabs.get(`w ${tenant.name}`);
  let isDone = false;
  if (await waitFor(stage, () => current().chat)) {
    const visit = current();
    const hasDocument = visit.page && !tenant.documentDeletion && !tenant.documentMove;
    const writing = Promise.all([send(stage, visit), hasDocument && edit(stage, visit)]);
    void visit.attempt(() => writing.then(() => (isDone = true)));
    await waitFor(stage, () => isDone);
  }
  if (!isDone) stage.model.report(`convergence/newcomer-cannot-write:${current().failures.at(-1)}`, `${current()}`);
  return isDone;
}

/** Everything that is owed must reach the newcomer, at the latest when its author has returned to the device. */
async function deliver(stage: Stage, tenant: Tenant): Promise<void> {
  const { model } = stage;
  const newcomer = stage.tabs.get(`w ${tenant.name}`);
  const missing = (): Item[] => missingFrom(stage, newcomer, false);
  const unsent = (): Item[] => [...missing(), ...jobs()].filter((it) => !it.durableAtMs);
  const isHandled = (): boolean => jobs().length === 0;
  const jobs = (): Item[] =>
    tenant.name === "acme"
      ? model.of(tenant, "job").filter((it) => model.isOwed(it) && !stage.handledJobs.has(it.text))
      : [];
  let stop: (value?: unknown) => void;
  const working = jobs().length > 0 && work(stage, new Promise((resolve) => (stop = resolve)));

  for (const author of new Set(unsent().map(({ device, user }) => `${device} ${user}`))) {
    const [device, user] = author.split(" ");
    if (stage.users[device] !== user) stage.users[device] = stage.device(device).cookie = user;
    await stage.load(`${device} again`, { tenant, user, from: "start" });
    await waitFor(
      stage,
      () => ![...missing(), ...jobs()].some((it) => it.device === device && it.user === user && !it.durableAtMs),
    );
  }
  await waitFor(stage, () => missing().length === 0 && isHandled(), unsent().length > 0 ? 10_000 : PATIENCE_MS);
  for (const item of [...missing(), ...jobs()])
    model.report(
      `delivery/${item.durableAtMs ? "durable" : "stored"}-${item.kind}-lost`,
      `${newcomer} lacks ${describe(item)}`,
    );
  checkGaps(stage, newcomer);
  if (working) stop();

  for (const [item, reference] of stage.files) {
    // The provider signs nothing about storing a file.
    if (item.tenant !== tenant || !model.isOwed(item) || model.deceived.size > 0) continue;
    const reading = newcomer.tab.imports.files.getFileBlob(newcomer.client, reference).then((blob) => blob.text());
    const text = await reading.catch(({ code }) => code);
    if (text !== item.text) model.report("delivery/file-lost", `${describe(item)} reads as ${text}`);
  }
}
