/** Check 5 for copies: after any number of recoveries and migrations, a tenant has the settings of its first stream. */
import type { Tenant } from "../model.js";
import type { Stage } from "../stage.js";
import { QUEUE } from "../steps/queue.js";

/** The settings that no later step changes. `owner-calls.ts` checks those that `configure` has set. */
export async function readSettings({ site, features }: Stage, tenant: Tenant): Promise<Record<string, unknown>> {
  const owner = site.command();
  const stream = await owner.stream(tenant);
  const { deliveryClass, encrypted, config } = (await stream.read()).stream;
  const client = await stream.connect();
  const hasGroup = features.has("standard") && tenant.name === "acme";
  const maxAttempts = hasGroup && (await client.readGroup(QUEUE)).config.maxAttempts;
  const authors = Boolean(client.session.authors);
  owner.process.kill();
  return { ...config, deliveryClass, encrypted, authors, maxAttempts };
}

export async function checkSettings(stage: Stage, tenant: Tenant): Promise<void> {
  const { model, features } = stage;
  const settings = await readSettings(stage, tenant);
  const expected = {
    ...tenant.firstSettings,
    deliveryClass: features.has("fast") ? "fast" : "standard",
    encrypted: features.has("encrypted"),
    authors: features.has("authors"),
  };
  for (const [name, value] of Object.entries(expected)) {
    if (settings[name] === value || name in tenant.settings || (name === "retentionMs" && tenant.isConfigured))
      continue;
    // The provider's list of groups has no proof.
    if (name === "maxAttempts" && model.had("lie", "owner") && model.excuse("copy-deceived", tenant)) continue;
    model.report(`settings/${name}`, `${tenant.name} has ${settings[name]}, not ${value}`);
  }
}
