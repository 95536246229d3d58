/** Steps that run only after the faults. They meet whatever state those have left, and each call has one right result. */
import { inspect, isDeepStrictEqual } from "node:util";
import type { AccessOptions, Remuda } from "remuda";
import type { Admission, StreamAdmin } from "remuda/admin";
import type { Device, Tab } from "../../support/device.js";
import { openDocument, type Page } from "../../support/team.js";
import type { Tenant } from "../model.js";
import { GUEST, type Owner } from "../site.js";
import type { Stage } from "../stage.js";
import type { StepKind } from "./step.js";

const PATIENCE_MS = 120_000;
/** Another tab of the device has a change by then. */
const TAB_MS = 2_000;

export interface Probe {
  stage: Stage;
  tenant: Tenant;
  owner: Owner;
  stream: StreamAdmin;
  /** Reports a difference as the symptom `results/NAME`. */
  check(name: string, actual: unknown, expected: unknown): void;
  /** Opens a page on a new device, whose user `authorize` admits with these fields. */
  guest(admission?: Partial<Admission>, options?: AccessOptions): Promise<{ tab: Tab; client: Remuda }>;
  /** Opens a guest's document, also in a second tab. Both must have the same text when the step ends. */
  openTwice(guest: { tab: Tab; client: Remuda }, name: string): Promise<Page>;
}

/** Resolves to `ok`, or to the code that `call` throws. */
export async function codeOf(call: () => unknown): Promise<string> {
  try {
    await call();
    return "ok";
  } catch (thrown) {
    if (!thrown?.code) throw thrown;
    return thrown.code;
  }
}

async function run(stage: Stage, task: (probe: Probe) => Promise<unknown>): Promise<void> {
  const { model, site, world } = stage;
  const tenant = model.tenants.acme;
  const owner = site.command();
  const devices: Device[] = [];
  const check: Probe["check"] = (name, actual, expected) => {
    if (!isDeepStrictEqual(actual, expected))
      model.report(`results/${name}`, `${inspect(actual)} is not ${inspect(expected)}`);
  };
  const perform = async (): Promise<void> => {
    const stream = await owner.stream(tenant);
    const guest: Probe["guest"] = async (admission = {}, options = undefined) => {
      // After `confirmMembers`, the endpoint admits no unknown user.
      if (devices.length === 0) await stream.addMember({ user: GUEST });
      site.guest = { ...stage.options.draw("admission"), ...admission };
      const { history, ttlMs } = site.guest;
      devices.push(Object.assign(world.device(GUEST), { cookie: GUEST }));
      const tab = devices.at(-1).open();
      const client = await tab.imports.remuda.connect(`/${tenant.name}`, options);
      const { dataKeys = [], grant } = site.answers.get(`${tab.device.link.name}/${tenant.name}`);
      if (history === false) check("history:keys", dataKeys.slice(1), []);
      const { expiresAtMs } = await owner.admin.decodeGrant(Buffer.from(grant, "hex"));
      if (ttlMs) check("ttlMs", Number(expiresAtMs) <= world.now + ttlMs, true);
      return { tab, client };
    };
    const pairs: [Page, Page][] = [];
    const openTwice: Probe["openTwice"] = async ({ tab, client }, name) => {
      const { imports } = tab.device.open();
      const second = await imports.remuda.connect(`/${tenant.name}`);
      pairs.push([openDocument(tab.imports, client, name), openDocument(imports, second, name)]);
      return pairs.at(-1)[0];
    };
    await task({ stage, tenant, owner, stream, check, guest, openTwice });
    if (pairs.length > 0) await world.timer(TAB_MS);
    for (const [first, second] of pairs) check("second-tab", second.text, first.text);
  };
  const failed = (thrown: { code?: string; message: string }): void => {
    if (!thrown?.code) throw thrown;
    model.report(`calls/unexplained:${task.name}:${thrown.code}`, thrown.message);
  };
  const isStuck = await Promise.race([perform().catch(failed), world.timer(PATIENCE_MS).then(() => true)]);
  if (isStuck) model.report(`calls/never-ends:${task.name}`, tenant.name);
  owner.process.kill();
  for (const tab of devices.flatMap(({ tabs }) => [...tabs])) await tab.close();
}

export const probing = (task: (probe: Probe) => Promise<unknown>, streamClass?: "fast" | "standard"): StepKind => ({
  args: [],
  streamClass,
  isProbe: true,
  needsCalm: true,
  run: (stage) => stage.calm.signal.aborted && !stage.model.tenants.acme.deletion && run(stage, task),
});
