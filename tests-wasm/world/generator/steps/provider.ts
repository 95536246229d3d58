/** What a dishonest provider does. */
import { checkEvidence } from "../checks/accusations.js";
import { checkGaps } from "../checks/delivery.js";
import { type Lie, METHODS } from "../liar.js";
import type { Stage } from "../stage.js";
import { DOWNLOAD_MS } from "../visit.js";
import { SERVER_STEPS } from "./server.js";
import { CHOICES, DEVICES, type StepKind } from "./step.js";
import { pageBack } from "./user.js";

const VICTIMS = [...DEVICES, ...DEVICES, "owner"];
const SUBJECTS = [
  "all",
  "reads",
  "reads",
  "session",
  "open",
  "heads",
  "get",
  "history",
  "range",
  "range",
  "broker-state",
];
const SPANS = ["3000", "12000", "always"];
const NEWCOMER_MS = 2_000 + DOWNLOAD_MS;

async function tell(stage: Stage, lie: Omit<Lie, "random">, ms: string, salt: string): Promise<void> {
  const told = { ...lie, random: stage.world.random.fork(`lie ${lie.about} ${lie.manner} ${salt}`) };
  const hangUp = (): void => {
    for (const connection of stage.world.network.connections({ url: stage.site.provider.url }))
      if (connection.link.name === lie.victim) connection.reset();
    stage.model.note("outage", lie.victim);
  };
  stage.liar.lies.add(told);
  if (lie.manner === "fork" && /all|session/.test(lie.about)) hangUp();
  // A server reads the document, for the reason that a newcomer does.
  if (lie.victim === "owner" && stage.features.has("fast")) void SERVER_STEPS.serverRead.run(stage, "acme", "command");
  const telling = Promise.all([stage.lasting(ms), lie.victim !== "owner" && tellNewcomer(stage, told)]);
  // An answer that is withheld stays so until the connection ends.
  await (lie.manner === "withhold" ? stage.model.during("outage", lie.victim, telling) : telling);
  stage.liar.lies.delete(told);
  if (lie.manner === "fork" || lie.manner === "withhold") hangUp();
}

/** A device that has the history already asks for little of it. So each lie is also told to a new one, which reads everything. */
async function tellNewcomer(stage: Stage, lie: Lie): Promise<void> {
  const victim = `n-${stage.devices.size}`;
  const told = { ...lie, victim, random: lie.random.fork(victim) };
  stage.liar.lies.add(told);
  const visit = await stage.load(victim, { from: told.random.pick(["start", "last"]) });
  const read = async (): Promise<void> => {
    if (!(await visit.ready)) return;
    await stage.world.timer(300);
    await Promise.all([pageBack(stage, visit), visit.page?.whenProven()]);
  };
  void visit.attempt("read", read);
  await stage.lasting(NEWCOMER_MS);
  if (visit.isOpen) checkGaps(stage, visit);
  if (visit.isOpen) await checkEvidence(stage, visit);
  await stage.tabs.get(victim).tab.close();
  stage.liar.lies.delete(told);
}

const lying = (manners: Lie["manner"][]): StepKind => ({
  args: [VICTIMS, SUBJECTS, manners, SPANS, CHOICES],
  run: (stage, victim, about, manner: Lie["manner"], ms, salt) => tell(stage, { victim, about, manner }, ms, salt),
});

/** Shortens the retention of the second history, so that it signs floors which the owner never allowed. */
async function prune(stage: Stage): Promise<void> {
  const owner = stage.site.impostor("pruner");
  stage.liar.lies.add({ victim: owner.process.link.name, about: "all", manner: "fork", random: stage.world.random });
  // During a migration, a tenant may still be at another provider. The change would reach its honest history.
  for (const tenant of Object.values(stage.model.tenants).filter(({ node }) => node === stage.liar.fork.url))
    await owner
      .stream(tenant)
      .then((stream) => stream.configure({ retentionMs: 3_000 }))
      .catch((thrown) => thrown.code ?? Promise.reject(thrown));
  // A start with its clock ahead prunes at once.
  const { fork } = stage.liar;
  fork.kill();
  fork.skewMs += 30_000;
  fork.start({ listens: false });
}

export const PROVIDER_STEPS: Record<string, StepKind> = {
  fork: {
    args: [["copy", "frozen", "pruned"]],
    run(stage, variant) {
      if (stage.liar.fork) return false;
      stage.liar.fork = Object.assign(stage.site.provider.fork(), { isFrozen: variant === "frozen" });
      return variant === "pruned" ? prune(stage) : Promise.resolve();
    },
  },
  split: {
    args: [VICTIMS, SUBJECTS, SPANS],
    needs: ["fork"],
    run: (stage, victim, about, ms) =>
      Boolean(stage.liar.fork) && tell(stage, { victim, about, manner: "fork" }, ms, ""),
  },
  replay: lying(["earlier", "foreign"]),
  rearrange: lying(["entries"]),
  falsify: lying(["field"]),
  silence: lying(["refuse", "withhold"]),
  /** The provider refuses or ignores the victim's next request of one kind. */
  deny: {
    args: [VICTIMS, [...Object.keys(METHODS), "open", "heads", "range", "put", "files/put"], ["refuse", "withhold"]],
    async run(stage, victim, about, manner: Lie["manner"]) {
      const lie = { victim, about, manner, isOnce: true, random: stage.world.random.fork(`deny ${about}`) };
      stage.liar.lies.add(lie);
      await stage.lasting("always");
      stage.liar.lies.delete(lie);
    },
  },
};
