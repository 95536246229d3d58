/** Upgrades the idle tenants of a stream set. Their records would otherwise go on expiring until their next visit. */
import { describe } from "../../common/common-error.js";
import { each } from "../base/each.js";
import { nullIfLost } from "../base/error.js";
import { upgrade } from "../members/upgrade.js";
import type { Platform } from "../provider/platform.js";
import type { Directory, Summary } from "../state/directory.js";
import { isBlank } from "../state/state.js";
import { findOwner, type OwnerOptions } from "../streams/open.js";

const PARALLEL_TENANTS = 2;

/** It never rejects. After a failure it warns, and the next start continues. */
export async function upgradeTenants(platform: Platform, options: OwnerOptions, directory: Directory): Promise<void> {
  try {
    const file = await directory.summary();
    const summary: Summary = await file.load();
    if (!summary.hasTenantsToUpgrade) return;
    let isComplete = true;
    await each(await directory.names.all(), PARALLEL_TENANTS, async (name) => {
      const spelling = await (await directory.record(name)).spelling();
      if (!(await upgradeTenant(platform, { ...options, name: spelling }))) isComplete = false;
    });
    if (isComplete) await file.change((stored: Summary) => delete stored.hasTenantsToUpgrade);
  } catch (thrown) {
    console.warn(
      `remuda: Some idle tenants are not upgraded yet. The next start tries again. Cause: ${describe(thrown)}`,
    );
  }
}

async function upgradeTenant(platform: Platform, options: OwnerOptions & { name: string }): Promise<boolean> {
  const owner = await findOwner(platform, options);
  const state = await owner.state.load();
  if (state.isUpgraded || state.life.phase !== "active" || isBlank(state)) return true;
  const current = await owner.read().catch(nullIfLost);
  if (!current) return true;
  await owner.register(current.stream);
  return upgrade(owner, current.stream);
}
