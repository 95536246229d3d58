/** The operator's procedures, as the manual gives them. One runs at a time, and a command that fails is repeated. */
import type { Tenant } from "../model.js";
import type { Owner } from "../site.js";
import type { Stage } from "../stage.js";
import { DURATIONS, type StepKind, TENANTS } from "./step.js";

const PROCEDURE = "a procedure";

const procedure =
  (run: (stage: Stage, ...args: string[]) => Promise<unknown>): StepKind["run"] =>
  (stage, ...args) => {
    const { pending } = stage.site;
    if (pending.has(PROCEDURE)) return false;
    pending.set(PROCEDURE, "");
    return run(stage, ...args).then(() => pending.delete(PROCEDURE));
  };

/** Runs a command for each tenant that exists, in turn. */
async function forTenants(
  { model, site }: Stage,
  title: string,
  task: (owner: Owner, tenant: Tenant) => Promise<unknown>,
  tenants: Tenant[] = Object.values(model.tenants),
): Promise<void> {
  for (const tenant of tenants) {
    const isMoot = (): boolean => !tenant.exists || tenant.deletion?.doneAtMs !== undefined;
    await site.call(`${title} ${tenant.name}`, "command", (owner) => task(owner, tenant), isMoot);
  }
}

/** A copy says what it lacks, and a dishonest provider can make that anything. */
function noteCopy({ model }: Stage, tenant: Tenant, { hasGap, incomplete = [] }): void {
  if (model.deceived.has("owner") && (hasGap || incomplete.length > 0))
    for (const item of model.of(tenant)) item.isForfeit = true;
}

async function recover(stage: Stage, { admin, options }: Owner, tenant: Tenant): Promise<void> {
  tenant.copies += 1;
  noteCopy(stage, tenant, await admin.recoverStream({ ...options(tenant), confirm: () => true }));
}

/** `recover --all`. The operator repeats it while a tenant fails. */
async function recoverAll(stage: Stage, { admin, options }: Owner): Promise<void> {
  const { model, site } = stage;
  for (const tenant of Object.values(model.tenants)) tenant.copies += 1;
  const outcomes = await admin.recoverTenants({
    ...options(model.tenants.acme, site.provider.url),
    confirm: () => true,
  });
  for (const { name, result } of outcomes) if (result) noteCopy(stage, model.tenants[name], result);
  for (const { error } of outcomes) if (error) throw error;
}

export const OPERATOR_STEPS: Record<string, StepKind> = {
  kill: {
    args: [["SIGKILL", "SIGTERM"], DURATIONS],
    run(stage, signal, ms) {
      const { provider } = stage.site;
      if (!provider.isRunning) return false;
      const ended = signal === "SIGKILL" ? provider.kill() : provider.stop();
      return Promise.race([Promise.all([ended, stage.lasting(ms)]), stage.lasting(2 * Number(ms))]).then(() =>
        provider.isRunning ? provider.restart() : provider.start(),
      );
    },
  },
  backUp: { args: [], run: procedure(async ({ site }) => site.backUp()) },
  restore: {
    args: [],
    needs: ["backUp"],
    run: procedure(async (stage) => {
      const { site, model } = stage;
      const forfeit = (tenant: Tenant): void => {
        for (const item of model.of(tenant)) {
          item.place = undefined;
          if (item.durableAtMs < site.backup.atMs) continue;
          item.durableAtMs = undefined;
          // Only the text of documents returns from browsers.
          item.isForfeit ||= item.kind !== "edit";
        }
      };
      site.stopServers();
      site.provider.restart(site.backup.folder);
      for (const tenant of Object.values(model.tenants)) {
        Object.assign(tenant, { rollback: "open", mayHaveGap: true });
        forfeit(tenant);
      }
      await site.call("recover all", "command", (owner) => recoverAll(stage, owner));
      for (const tenant of Object.values(model.tenants)) {
        forfeit(tenant);
        tenant.rollback = "recovered";
      }
      site.backUp();
      site.restartServers();
    }),
  },
  recover: {
    args: [TENANTS],
    run: procedure(async (stage, name) => {
      await forTenants(stage, "recover", (...args) => recover(stage, ...args), [stage.model.tenants[name]]);
      stage.site.backUp();
    }),
  },
  migrate: {
    args: [["copyFirst", "serversFirst"]],
    run: procedure(async (stage, order) => {
      const { site, model } = stage;
      const [old, { url }] = [site.provider.url, site.addProvider()];
      const unborn = Object.values(model.tenants).filter(({ exists }) => !exists);
      site.isAheadOfCopy = order === "serversFirst";
      if (site.isAheadOfCopy) site.giveBackState();
      for (const tenant of site.isAheadOfCopy ? Object.values(model.tenants) : unborn) tenant.node = url;
      await forTenants(stage, "migrate", async ({ admin, options }, tenant) => {
        // A tenant that a server has created meanwhile may be at either provider.
        const from = await admin.openStream(options(tenant, old)).catch((thrown) => {
          if (thrown.code !== "admin/no-stream" || !unborn.includes(tenant)) throw thrown;
        });
        if (!from) return;
        tenant.copies += 1;
        const to = await admin.createStream(options(tenant, url));
        if (from.streamId === to.streamId) return;
        const redirect = (): unknown => Object.assign(tenant, { node: url });
        noteCopy(stage, tenant, await admin.migrateStream({ from, to, redirect }));
      });
      site.isAheadOfCopy = false;
      site.backUp();
    }),
  },
  replaceKey: {
    args: [],
    run: procedure(async (stage) => {
      const { site } = stage;
      const { admin, process } = site.command();
      site.keys = admin.withNewAdminKey(site.keys);
      process.kill();
      site.restartServers();
      await forTenants(stage, "rotate the key of", async (owner, it) => (await owner.stream(it)).rotateAdminKey());
    }),
  },
};
