/** Check 5: an owner's call that succeeds has taken effect. One that fails has a reason, and can be repeated. */
import { ed25519 } from "@noble/curves/ed25519.js";
import { APP } from "../../support/world.js";
import type { Tenant } from "../model.js";
import type { Stage } from "../stage.js";

/** The owner's processes remember an answer and back off for at most this long. */
const AFTERMATH_MS = 90_000;

const symptomOf = (call: string, error: string): string => `${call.split(" ")[0]}:${error.split(":")[0]}`;

/** `hasRival` says that another call of the owner ran at the same time. */
export function checkOwnerError(
  { model }: Stage,
  call: string,
  error: string,
  startMs: number,
  hasRival: boolean,
): void {
  const sinceMs = Math.max(startMs - AFTERMATH_MS, startMs >= model.calmAtMs ? model.calmAtMs : 0);
  const isFaulty =
    (["outage", "lie", "stale-owner"] as const).some((cause) => model.had(cause, "owner", sinceMs)) ||
    (["outage", "clock"] as const).some((cause) => model.had(cause, "provider", sinceMs));
  if (!isFaulty && !hasRival) model.report(`owner-calls/unexplained:${symptomOf(call, error)}`, `${call}: ${error}`);
}

export function reportUnfinished({ model, site }: Stage): void {
  for (const { name, error } of site.pending)
    if (error) model.report(`owner-calls/never-succeeds:${symptomOf(name, error)}`, `${name}: ${error}`);
}

export async function checkDecisions({ model, site }: Stage, tenant: Tenant): Promise<void> {
  const owner = site.command();
  for (const user of tenant.removals.keys()) {
    const connecting = owner.process.imports.remuda.connect(`${APP}/${tenant.name}`, { token: user });
    if (await connecting.catch((thrown) => (thrown.code ? null : Promise.reject(thrown))))
      model.report("owner-calls/removed-member-admitted", `${user} connects to ${tenant.name}`);
  }
  const stream = await owner.stream(tenant);
  const { config, adminKey } = (await stream.read()).stream;
  const isHidden = (sinceMs: number): boolean =>
    model.had("lie", "owner", sinceMs) && model.excuse("decision-hidden", tenant);
  const latestKey = Buffer.from(ed25519.getPublicKey(Buffer.from(site.keys.adminSeed, "hex"))).toString("hex");
  if (!adminKey.endsWith(latestKey) && !isHidden(0)) model.report("owner-calls/admin-key-kept", tenant.name);
  const settings = Object.entries(tenant.settings).filter(([, value]) => value !== null);
  for (const [field, value] of settings) {
    if (Number(config[field]) === Math.min(value, Number.MAX_SAFE_INTEGER)) continue;
    if (!isHidden(tenant.configuredAtMs))
      model.report(`owner-calls/setting-ignored:${field}`, `${tenant.name} has ${config[field]}, not ${value}`);
  }
  owner.process.kill();
}
