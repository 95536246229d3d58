/** What honest users do in their tabs, and the worker of the job queue. */
import { checkRecording } from "../checks/accusations.js";
import type { Item } from "../model.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";
import { DEVICES, DURATIONS, type StepKind, TABS, TENANTS } from "./step.js";

export const QUEUE = { lane: "jobs", group: "workers" };
/** More than a subscription replays, so readers who were away use range reads and the index. */
const BURST_RECORDS = 300;

type Action = (stage: Stage, visit: Visit, ...args: string[]) => Promise<unknown>;

/** A step in a tab. The user opens the tab first if necessary. */
const inTab =
  (action: Action): StepKind["run"] =>
  async (stage, tab, ...args) => {
    const visit = await stage.use(tab);
    await visit?.attempt(() => action(stage, visit, ...args));
  };

/** A step that applies only to an open tab. */
const ifOpen =
  (action: Action): StepKind["run"] =>
  (stage, tab, ...args) =>
    (stage.tabs.get(tab)?.isOpen ?? false) && action(stage, stage.tabs.get(tab), ...args);

function make(stage: Stage, visit: Visit, kind: Item["kind"]): Item {
  const item = stage.model.add(kind, visit);
  // With a cookie, a page that has not connected may belong to the device's last user. Its changes may be set aside.
  const isConfirmed = visit.hasConnected && stage.site.answeredAtMs.get(visit.device) > visit.openedAtMs;
  item.isHeld = !stage.features.has("tokens") && !isConfirmed;
  item.mayStayUnsent = item.isHeld && stage.model.happened.has("signIn");
  item.page = visit;
  return item;
}

export async function send(stage: Stage, visit: Visit, kind: "message" | "job" = "message"): Promise<void> {
  const item = make(stage, visit, kind);
  const ticket = await (kind === "job"
    ? visit.client.append({ lane: QUEUE.lane, payload: item.text })
    : visit.chat.append(item.text));
  item.storedAtMs = stage.world.now;
  await ticket.durable;
  stage.model.markDurable(item);
}

export async function edit(stage: Stage, visit: Visit): Promise<void> {
  const [item, { page }] = [make(stage, visit, "edit"), visit];
  page.doc.getMap().set(item.text, true);
  visit.ownEdits.push(item);
  await page.whenStored();
  item.storedAtMs = stage.world.now;
  await page.whenDurable();
  stage.model.markDurable(item);
}

export async function pageBack(_: Stage, visit: Visit): Promise<void> {
  const earlier = await visit.chat.loadEarlier(8);
  visit.messages.unshift(...earlier);
  visit.hasNews = true;
}

/** Works on jobs until `until` settles, and then dies. */
export async function work(stage: Stage, until: Promise<unknown>): Promise<void> {
  const process = stage.world.process("worker");
  const consume = async (): Promise<void> => {
    const client = await process.imports.remuda.connect(`${stage.device("w").origin}/acme`, { token: "worker" });
    await client.consume({ ...QUEUE, onError: () => undefined }, async ({ record }) => {
      await new Promise((resolve) => process.realm.scope.setTimeout(resolve, 200));
      stage.handledJobs.add(new TextDecoder().decode(record.payload));
    });
  };
  // A supervisor restarts a worker that has failed.
  const run = (): unknown =>
    consume().catch((thrown) => (thrown?.code ? process.realm.scope.setTimeout(run, 5_000) : Promise.reject(thrown)));
  run();
  await until;
  process.kill();
}

export const USER_STEPS: Record<string, StepKind> = {
  open: {
    args: [TABS, TENANTS, ["start", "last"]],
    isEveryday: true,
    run: async (stage, tab, tenant, from: "start" | "last") =>
      (await stage.load(tab, { tenant: stage.model.tenants[tenant], from })).ready,
  },
  send: { args: [TABS], isEveryday: true, run: inTab((stage, visit) => send(stage, visit)) },
  sendMany: {
    args: [TABS],
    isEveryday: true,
    run: inTab((stage, visit) => Promise.all([1, 2, 3].map(() => send(stage, visit)))),
  },
  edit: { args: [TABS], streamClass: "fast", isEveryday: true, run: inTab(edit) },
  post: { args: [TABS], streamClass: "standard", isEveryday: true, run: inTab((...args) => send(...args, "job")) },
  close: { args: [TABS], run: ifOpen((_, { tab }) => tab.close()) },
  crash: { args: [TABS], run: ifOpen(async (_, { tab }) => tab.crash()) },
  suspend: {
    args: [TABS, DURATIONS],
    run: ifOpen(async (stage, visit, ms) => {
      if (visit.isAway) return;
      visit.isAway = true;
      await visit.tab.leave();
      if (!visit.isAway) visit.tab.back();
      await stage.lasting(ms);
      if (visit.isOpen) stage.comeBack(visit);
    }),
  },
  signIn: {
    args: [DEVICES, ["alice", "bob"]],
    run(stage, name, user) {
      if (stage.users[name] === user) return false;
      const device = stage.device(name);
      stage.users[name] = device.cookie = user;
      if (stage.features.has("tokens")) return Promise.resolve();
      for (const item of stage.model.items.values()) item.mayStayUnsent ||= item.device === name;
      // Nobody could say whose a page is that is still connecting when the cookie changes.
      const connecting = stage.visits.filter((visit) => visit.device === name && !visit.hasConnected);
      return Promise.all(connecting.map(({ tab }) => tab.close()));
    },
  },
  signOut: {
    args: [TABS, ["named", "unnamed"]],
    run: inTab(async ({ model, world }, visit, naming) => {
      const isOwn = ({ user, device }: Item): boolean => user === visit.user && device === visit.device;
      const forget = (): void => {
        for (const item of model.items.values()) item.mayStayUnsent ||= isOwn(item);
      };
      visit.tab.realm.onEnd(forget);
      await visit.tab.imports.remuda.signOut(...(naming === "named" ? [visit.user] : [])).finally(forget);
      await world.timer(2_000);
      if (visit.isOpen && !visit.isAway && !visit.client.status.halted)
        model.report("access/still-signed-in", `${visit}`);
    }),
  },
  pageBack: {
    isEveryday: true,
    args: [TABS],
    run: inTab(pageBack),
  },
  archive: { args: [TABS], streamClass: "fast", run: inTab((_, { page }) => page.whenArchived()) },
  prove: { args: [TABS], streamClass: "fast", run: inTab((_, { page }) => page.whenProven()) },
  upload: {
    args: [TABS],
    run: inTab(async (stage, visit) => {
      const item = make(stage, visit, "file");
      stage.files.set(
        item,
        await visit.tab.imports.files.putFile(visit.client, new Blob([item.text]), { lane: "chat" }),
      );
      stage.model.markDurable(item);
    }),
  },
  burst: {
    args: [TABS],
    run: inTab(async (_, { client }) => {
      const sending = Array.from({ length: BURST_RECORDS }, () => client.send({ lane: "log", payload: "filler" }));
      await Promise.all(sending);
    }),
  },
  record: {
    args: [TABS, DURATIONS],
    run: inTab(async (stage, visit, ms) => {
      const [stop, before] = [await visit.chat.subscription.record(), visit.failures.length];
      await stage.lasting(ms);
      const { file } = await stop();
      checkRecording(stage, visit, await visit.tab.imports.verify.audit(file), visit.failures.slice(before));
    }),
  },
  work: { args: [DURATIONS], streamClass: "standard", run: (stage, ms) => work(stage, stage.lasting(ms)) },
};
