/** The questions that end every history, once everything has been delivered. To ask another, add it to `QUESTIONS`. */
import { checkErased } from "./checks/erasure.js";
import { checkSeen } from "./checks/offline.js";
import { checkDecisions } from "./checks/owner-calls.js";
import { checkSettings } from "./checks/settings.js";
import { checkUnsent, unsentAfter, unsentOn } from "./checks/unsent.js";
import type { Tenant } from "./model.js";
import type { Stage } from "./stage.js";
import { resume } from "./steps/features.js";
import { upload } from "./steps/files.js";
import { LOAD_MS, write } from "./steps/unconfirmed.js";
import type { Visit } from "./visit.js";

/** The last effects of a fault are on their way for this long. */
export const IN_FLIGHT_MS = 2_000;
/** Offline, an answer comes from the device's storage. */
const PATIENCE_MS = 30_000;

/** `tenants` are those that exist and are not deleted. */
type Question = (stage: Stage, tenants: Tenant[]) => Promise<unknown>;

const forEach =
  (check: (stage: Stage, tenant: Tenant) => Promise<unknown>): Question =>
  async (stage, tenants) => {
    for (const tenant of tenants) await check(stage, tenant);
  };

async function ask({ model, world }: Stage, visit: Visit, name: string, call: () => Promise<unknown>): Promise<void> {
  const isStuck = await Promise.race([
    visit.attempt(name, call).then(() => false),
    world.timer(PATIENCE_MS).then(() => true),
  ]);
  if (isStuck) model.report(`calls/never-ends:${name}:at-the-end`, `${visit}`);
}

/** The newcomer reads the chat again, after the position of its first message. */
async function readAgain(stage: Stage, tenant: Tenant): Promise<void> {
  const newcomer = stage.tabs.get(`w ${tenant.name}`);
  await ask(stage, newcomer, "messages", () => resume(stage, newcomer, "1", "position"));
}

/** The user closes every tab and loses the network. A new page shows what the device has seen, and counts its unsent work. */
async function goOffline(stage: Stage, device: string, tenants: Tenant[]): Promise<void> {
  const { model, world } = stage;
  const user = stage.users[device];
  const visits = stage.allVisits.filter((it) => it.device === device && it.user === user && it.hasConnected);
  const last = visits.findLast((it) => tenants.includes(it.tenant));
  if (!last) return;
  // The provider logs an item before its proof reaches a device. Only then can the device store the edit, or the outcome.
  const loggedAtMs = Math.max(0, ...Array.from(model.items.values(), ({ durableAtMs = 0 }) => durableAtMs));
  if (world.now < loggedAtMs + IN_FLIGHT_MS) await world.sleep(loggedAtMs + IN_FLIGHT_MS - world.now);
  const bounds = unsentOn(stage, device, user);
  const watching = visits.filter((it) => it.isOpen && !it.error);
  stage.device(device).setOnline(false);
  model.begin("outage", device);
  for (const visit of stage.visits.filter((it) => it.device === device)) await visit.tab.close();
  const visit = await stage.load(`${device} offline`, { ...last.options, user });
  await world.sleep(LOAD_MS);
  await ask(stage, visit, "offline", async () => {
    await checkSeen(stage, visit, visits, watching);
    if (!visit.chat || visit.error || visit.client.session.user !== user) return;
    const counts = await checkUnsent(stage, visit, bounds);
    const first = model.items.size;
    if (visit.queue) await upload(stage, visit, "small");
    await Promise.race([write(stage, visit), world.timer(LOAD_MS)]);
    const written = [...model.items.values()].slice(first).filter(({ page }) => page === visit);
    if (written.every((it) => it.storedAtMs && !it.refusal))
      await checkUnsent(stage, visit, unsentAfter(counts, written));
  });
  await visit.tab.close();
}

/** In this order. The devices stay offline after the last one. */
export const QUESTIONS: Question[] = [
  forEach(checkDecisions),
  forEach(checkSettings),
  forEach(readAgain),
  forEach(checkErased),
  async (stage, tenants) => {
    for (const device of ["a", "b", "w"]) await goOffline(stage, device, tenants);
  },
];
