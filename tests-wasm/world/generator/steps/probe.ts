/** Steps that run only after the faults. They meet whatever state those have left, and each call has one right result. */
import { inspect, isDeepStrictEqual } from "node:util";
import type { AccessOptions, Remuda } from "remuda";
import type { Admission, StreamAdmin } from "remuda/admin";
import type { Device, Tab } from "../../support/device.js";
import type { Tenant } from "../model.js";
import { GUEST, type Owner } from "../site.js";
import type { Stage } from "../stage.js";
import type { StepKind } from "./step.js";

const PATIENCE_MS = 120_000;

export interface Probe {
  stage: Stage;
  tenant: Tenant;
  owner: Owner;
  stream: StreamAdmin;
  /** Reports a difference as the symptom `results/NAME`. */
  check(name: string, actual: unknown, expected: unknown): void;
  /** Opens a page on a new device, whose user `authorize` admits with these fields. */
  guest(admission?: Partial<Admission>, options?: AccessOptions): Promise<{ tab: Tab; client: Remuda }>;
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
      site.guest = admission;
      devices.push(Object.assign(world.device(GUEST), { cookie: GUEST }));
      const tab = devices.at(-1).open();
      return { tab, client: await tab.imports.remuda.connect(`/${tenant.name}`, options) };
    };
    await task({ stage, tenant, owner, stream, check, guest });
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
