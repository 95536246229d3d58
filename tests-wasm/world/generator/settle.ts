/** The end of the faults, and the end of a history: users return to their devices, and a newcomer reads each tenant. */
import { checkEvidence } from "./checks/accusations.js";
import { openCalls, reportOpenCalls } from "./checks/calls.js";
import { excuseOf, lagOf } from "./checks/convergence.js";
import { checkDeletion, checkFileServed } from "./checks/deletion.js";
import { checkGaps, lackedBy } from "./checks/delivery.js";
import { checkLog } from "./checks/log.js";
import { checkFailedAppends } from "./checks/outbox.js";
import { reportUnfinished } from "./checks/owner-calls.js";
import { type Coverage, count } from "./coverage.js";
import { isOwed, isPromised, mayLack, mustBeAbsent, noteExpiredRetries, noteForkedLanes } from "./excuses.js";
import { describe, type Item, type Tenant } from "./model.js";
import { IN_FLIGHT_MS, QUESTIONS } from "./questions.js";
import type { Stage } from "./stage.js";
import { edit } from "./steps/editor.js";
import { OPERATOR_STEPS } from "./steps/operator.js";
import { work } from "./steps/queue.js";
import { send } from "./steps/user.js";
import type { Visit } from "./visit.js";

/** This exceeds the longest stall, timeout and back-off together. */
const PATIENCE_MS = 150_000;
/** A flaky provider goes on for this long, so that it meets the devices that return. */
const FLAKY_MS = 8_000;
/** A back-off, or a handshake that gets no answer, has ended after this long. */
const RECONNECT_MS = 60_000;

export async function waitFor({ world }: Stage, holds: () => unknown, limitMs = PATIENCE_MS): Promise<boolean> {
  for (const startMs = world.now; !holds(); await world.sleep(50 + Math.floor((world.now - startMs) / 10)))
    if (world.now - startMs > limitMs) return false;
  return true;
}

/** Ends the faults, and lets everybody recover. Resolves to false if the history cannot go on. */
export async function calm(stage: Stage): Promise<boolean> {
  const { model, site, liar, world } = stage;
  stage.calm.abort();
  site.giveBackState();
  for (const visit of stage.visits) stage.comeBack(visit);
  const isFlaky = stage.features.has("flaky") || stage.features.has("cold");
  await world.sleep(Math.max(stage.stalledUntilMs - world.now, isFlaky ? FLAKY_MS : IN_FLIGHT_MS));
  for (const lie of liar.lies) if (lie.share) liar.lies.delete(lie);
  liar.isCold = false;
  if (isFlaky) await world.sleep(IN_FLIGHT_MS);
  // A provider that lacks a revocation gives `admin/rolled-back` at the next renewal. That error names this way out.
  if (liar.hasForkedInstruction) void OPERATOR_STEPS.recover.run(stage, ...Object.keys(model.tenants));
  const isCalm = await rest(stage);
  // `rest` does not wait for a page that a lie has halted or excused. It may still be in a back-off or a handshake.
  const isReconnecting = ({ device, client }: Visit): boolean =>
    model.had("lie", device) && ["waiting", "connecting"].includes(`${client?.status.connection}`);
  await waitFor(stage, () => !stage.visits.some(isReconnecting), RECONNECT_MS);
  model.calmAtMs = world.now + 1;
  await world.sleep(1);
  return isCalm;
}

/** Waits until every call has ended and every page has caught up. Resolves to false if the history cannot go on. */
export async function rest(stage: Stage): Promise<boolean> {
  const { model, site } = stage;
  if (!(await waitFor(stage, () => site.pending.size === 0, 2 * PATIENCE_MS))) {
    reportUnfinished(stage);
    return false;
  }
  const isBehind = (visit: Visit): boolean =>
    !excuseOf(stage, visit) &&
    (Boolean(lagOf(stage, visit)) || !(visit.error || visit.client?.status.connection === "open"));
  if (await waitFor(stage, () => openCalls(stage).length === 0 && !stage.visits.some(isBehind))) return true;
  reportOpenCalls(stage);
  for (const visit of stage.visits.filter(isBehind))
    model.report(...(lagOf(stage, visit) ?? ["convergence/never-connects", `${visit}`]));
  return false;
}

export async function settle(stage: Stage, coverage: Coverage): Promise<void> {
  const tenants = Object.values(stage.model.tenants);
  const living = tenants.filter(({ exists, deletion }) => exists && !deletion);
  for (const tenant of living) if (!(await writeLast(stage, tenant))) return;
  if (!(await rest(stage))) return;
  for (const visit of stage.visits) {
    const excuse = lagOf(stage, visit) && excuseOf(stage, visit);
    if (excuse) stage.model.excuse(excuse, visit);
    count(coverage.tabs, excuse ? "excused" : visit.error ? "halted as it must" : "converged");
    checkGaps(stage, visit);
  }
  for (const visit of stage.visits) await checkEvidence(stage, visit);
  for (const visit of stage.visits) await checkFailedAppends(stage, visit);

  const excused = new Set<Item>();
  for (const tenant of living) for (const item of await deliver(stage, tenant)) excused.add(item);
  for (const tenant of tenants.filter((it) => it.deletion ?? it.documentDeletion)) {
    const newcomer = tenant.deletion ? await newcomerOf(stage, tenant) : stage.tabs.get(`w ${tenant.name}`);
    await stage.world.sleep(3_000);
    checkDeletion(stage, tenant, newcomer);
  }
  checkLog(stage);
  for (const item of stage.model.items.values()) {
    const outcome = mustBeAbsent(item) ? "absent as it must be" : isPromised(item) ? "delivered" : "never promised";
    count(coverage.items, excused.has(item) ? "excused" : outcome);
  }
  for (const question of QUESTIONS) await question(stage, living);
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
    void visit.attempt("send", () => writing.then(() => (isDone = true)));
    await waitFor(stage, () => isDone);
  }
  if (!isDone) stage.model.report(`convergence/newcomer-cannot-write:${current().failures.at(-1)}`, `${current()}`);
  return isDone;
}

/** Everything that is owed must reach the newcomer, at the latest when its author has returned. Resolves to the excused items. */
async function deliver(stage: Stage, tenant: Tenant): Promise<Item[]> {
  const [{ model }, newcomer] = [stage, stage.tabs.get(`w ${tenant.name}`)];
  const promised = (kind: Item["kind"]): Item[] => model.of(tenant, kind).filter(isPromised);
  const unpacked = promised("packed").length > 0 ? unpack(newcomer) : new Set<string>();
  const jobs = (): Item[] =>
    promised("job").filter(({ text }) => !stage.handledJobs.has(text) && tenant.name === "acme");
  const lacked = (): Item[] => [
    ...lackedBy(stage, newcomer),
    ...jobs(),
    ...promised("file").filter(({ isConfirmed }) => !isConfirmed),
    ...promised("packed").filter(({ text }) => !unpacked.has(text)),
  ];
  // Only the end of the wait counts an excuse.
  const awaited = (): Item[] =>
    lacked().filter((item) => isOwed(stage, item) && !(item.kind !== "edit" && item.mayExpire));
  let stop: (value?: unknown) => void;
  const working = jobs().length > 0 && work(stage, new Promise((resolve) => (stop = resolve)));

  const unsent = (): Item[] => awaited().filter((it) => !it.durableAtMs && it.device !== "owner");
  for (const author of new Set(unsent().map(({ device, user }) => `${device} ${user}`))) {
    const [device, user] = author.split(" ");
    if (stage.users[device] !== user) stage.signIn(device, user);
    await stage.load(`${device} again`, { tenant, user, from: "start" });
    const isSent = await waitFor(stage, () => !unsent().some((it) => it.device === device && it.user === user));
    if (isSent) continue;
    await noteExpiredRetries(stage, stage.tabs.get(`${device} again`));
    await noteForkedLanes(stage, stage.tabs.get(`${device} again`));
  }
  await waitFor(stage, () => awaited().length === 0, unsent().length > 0 ? 10_000 : PATIENCE_MS);
  const unreadable = await unreadableFiles(stage, newcomer);
  // An item that was logged during these waits is still on its way.
  await waitFor(stage, () => !awaited().some(({ durableAtMs }) => stage.world.now - durableAtMs < IN_FLIGHT_MS));
  checkGaps(stage, newcomer);
  if (working) stop();

  const missing = [...lacked(), ...unreadable];
  const excused = missing.filter((item) => mayLack(stage, newcomer, item));
  for (const item of missing.filter((it) => !excused.includes(it)))
    model.report(
      `delivery/${item.durableAtMs ? "durable" : "stored"}-${item.kind}-lost`,
      `${newcomer} lacks ${describe(item)}`,
    );
  return excused;
}

/** Reads the packed lane in the background. */
function unpack(visit: Visit): Set<string> {
  const texts = new Set<string>();
  const read = async (): Promise<void> => {
    for await (const item of visit.client.subscribe({ lanes: ["packed"], from: "start", onGap: "accept" }))
      for (const part of item.record === "application" && item.payload
        ? visit.tab.imports.pack.unpack(item.payload)
        : [])
        texts.add(Buffer.from(part).toString());
  };
  void visit.attempt("subscribe", read);
  return texts;
}

async function unreadableFiles({ files, model }: Stage, visit: Visit): Promise<Item[]> {
  const { tab, client, tenant } = visit;
  const unreadable: Item[] = [];
  for (const [item, { reference, content }] of files) {
    if (item.tenant !== tenant) continue;
    const reading = tab.imports.files.getFileBlob(client, reference).then((blob) => blob.text());
    const isRead = (await reading.catch((thrown) => thrown.code ?? Promise.reject(thrown))) === content;
    if (isRead) visit.cachedFiles.add(item);
    if (isRead) checkFileServed(model, item);
    else if (!item.deletion) unreadable.push(item);
  }
  return unreadable;
}
