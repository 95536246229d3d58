/** Check 5: an owner's call that succeeds has taken effect. One that fails can be repeated. */
import { APP } from "../../support/world.js";
import type { Tenant } from "../model.js";
import type { Stage } from "../stage.js";

export function reportUnfinished({ model, site }: Stage): void {
  for (const [call, error] of site.pending) {
    const [verb, code] = [call.split(" ")[0], error.split(":")[0]];
    if (error) model.report(`owner-calls/never-succeeds:${verb}:${code}`, `${call}: ${error}`);
  }
}

export async function checkDecisions({ model, site }: Stage, tenant: Tenant): Promise<void> {
  const owner = site.command();
  for (const user of tenant.removals.keys()) {
    const connecting = owner.process.imports.remuda.connect(`${APP}/${tenant.name}`, { token: user });
    if (await connecting.catch((thrown) => (thrown.code ? null : Promise.reject(thrown))))
      model.report("owner-calls/removed-member-admitted", `${user} connects to ${tenant.name}`);
  }
  if (!model.deceived.has("owner") && Object.keys(tenant.settings).length > 0) {
    const { config } = (await (await owner.stream(tenant)).read()).stream;
    for (const [field, value] of Object.entries(tenant.settings))
      if (Number(config[field]) !== Math.min(value, Number.MAX_SAFE_INTEGER))
        model.report(`owner-calls/setting-ignored:${field}`, `${tenant.name} has ${config[field]}, not ${value}`);
  }
  owner.process.kill();
}
