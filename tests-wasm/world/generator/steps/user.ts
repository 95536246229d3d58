/** What honest users do with their tabs, the chat and their sign-in. */
import type { AppendTicket } from "remuda";
import { storedText } from "../../support/stored-text.js";
import { checkRecording } from "../checks/accusations.js";
import { isDisturbed } from "../checks/calls.js";
import { confirmDurable } from "../checks/log.js";
import { describe, type Item } from "../model.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";
import { DEVICES, DURATIONS, ifOpen, inTab, make, type StepKind, TABS, TENANTS } from "./step.js";

/** More than a subscription replays, so readers who were away use range reads and the index. */
const BURST_RECORDS = 300;
/** A client refuses more than 256 requests at once. */
const BURST_STEP = 100;
const BURST_STEP_MS = 2_000;
const PAGE_MESSAGES = 8;
/** A reader that resumes at a position starts with the last 16 records. */
const CHATTY_MESSAGES = 18;
/** After these codes the append stays in the outbox, for the next client. */
const STAYS_QUEUED =
  /^client\/(?!outcome-forgotten|clock-window)|^store\/|^provider\/((stream|authorization|encryption)-|invalid-grant|not-checkpoint-boundary)/;

/** Follows an append from the outbox to the provider's log. */
export async function track(stage: Stage, item: Item, appending: Promise<AppendTicket>): Promise<void> {
  const ticket = await appending;
  if (item.messageId && ticket.messageId !== item.messageId) stage.model.report("results/messageId", describe(item));
  item.storedAtMs = stage.world.now;
  item.page.onStored?.();
  await ticket.durable.catch((thrown) => {
    if (!STAYS_QUEUED.test(thrown.code)) item.refusal = thrown.code;
    throw thrown;
  });
  confirmDurable(stage, item.device, item);
}

/** Draws the options of an item's append, and tells the model. */
export function appendOptions({ options, world }: Stage, item: Item) {
  const drawn = options.draw("append", { nowMs: world.now });
  item.messageId = drawn.messageId;
  item.isUnordered = drawn.ordered === false;
  return drawn;
}

export function send(stage: Stage, visit: Visit, item = make(stage, visit, "message")): Promise<void> {
  return track(stage, item, visit.chat.append(item.text, appendOptions(stage, item)));
}

function sendMany(stage: Stage, visit: Visit): Promise<unknown> {
  const isFirst = !stage.model.of(visit.tenant).at(CHATTY_MESSAGES);
  const length = stage.features.has("chatty") && isFirst ? CHATTY_MESSAGES : 3;
  return Promise.all(Array.from({ length }, () => send(stage, visit)));
}

/** The user takes a message back before the page says that it was sent. */
export async function retract(stage: Stage, visit: Visit): Promise<void> {
  const item = Object.assign(make(stage, visit, "message"), { isDismissed: true });
  const appending = visit.chat.append(item.text, appendOptions(stage, item));
  visit.expectedErrors.push(/^(outbox\/withdrawn|client\/outcome-forgotten)$/);
  await visit.client.dismiss((await appending).entry).catch((thrown) => {
    if (thrown.code !== "client/already-sent") throw thrown;
  });
  await track(stage, item, appending);
}

export async function pageBack(stage: Stage, visit: Visit): Promise<void> {
  const [startMs, failures, wasOpen] = [
    stage.world.now,
    visit.failures.length,
    visit.client.status.connection === "open",
  ];
  const earlier = await visit.chat.loadEarlier(PAGE_MESSAGES);
  visit.messages.unshift(...earlier);
  // A short page also means that the client is not connected. A false answer must be reported.
  const isTrusted = wasOpen && visit.failures.length === failures && !isDisturbed(stage, visit, startMs, "lie");
  visit.hasReachedStart ||= earlier.length < PAGE_MESSAGES && isTrusted;
  visit.hasNews = true;
}

async function signOut(stage: Stage, visit: Visit, naming: string): Promise<void> {
  const [{ model, world }, { shownUser: user, device, tab }] = [stage, visit];
  const [subject, startMs, earlier] = [`${user} on ${device}`, world.now, [...model.items.values()]];
  const signingOut = tab.imports.remuda.signOut(...(naming === "named" ? [user] : []));
  await model.during("sign-out", subject, Promise.race([signingOut, visit.gone]));
  await world.timer(2_000);
  if (!visit.isOpen || visit.isAway) return;
  if (!visit.client.status.halted) model.report("access/still-signed-in", `${visit}`);
  const stored = await storedText(tab);
  // Another user's data, and that of a later page, rightly stay.
  const isUsedAgain = model.had("sign-in", device) || stage.lastLoadsMs.get(device) >= startMs;
  const left = !isUsedAgain && earlier.find(({ text }) => stored.includes(text));
  if (left) model.report(`deletion/${left.kind}-outlives-sign-out`, `${device} still has ${describe(left)}`);
}

/** The tabs of a device may get `codes` once they run more than `most` calls of this name together. */
function expectOnOverlap({ visits }: Stage, { device }: Visit, name: string, most: number, codes: RegExp): void {
  const own = visits.filter((it) => it.device === device);
  const running = own.flatMap(({ calls }) => [...calls].filter((it) => it.name === name));
  if (running.length > most) for (const it of own) it.expectedErrors.push(codes);
}

export const USER_STEPS: Record<string, StepKind> = {
  open: {
    args: [TABS, TENANTS, ["start", "last"]],
    isEveryday: true,
    isProbe: true,
    run: async (stage, tab, tenant, from: "start" | "last") =>
      (await stage.load(tab, { tenant: stage.model.tenants[tenant], from })).ready,
  },
  send: { args: [TABS], isEveryday: true, isProbe: true, run: inTab("send", (stage, visit) => send(stage, visit)) },
  sendMany: {
    args: [TABS],
    isEveryday: true,
    run: inTab("send", sendMany),
  },
  pageBack: { args: [TABS], isEveryday: true, isProbe: true, run: inTab("loadEarlier", pageBack) },
  retract: { args: [TABS], needs: ["offline"], run: inTab("send", retract) },
  /** The application shows another view. The tab stays open, so only `close` can hand the connection to another tab. */
  disconnect: {
    args: [TABS],
    isProbe: true,
    run: inTab("close", async (_, visit) => visit.disconnect()),
  },
  close: { args: [TABS], run: ifOpen((_, { tab }) => tab.close()) },
  crash: { args: [TABS], run: ifOpen(async (_, { tab }) => tab.crash()) },
  freeze: {
    args: [TABS, ["told", "untold"]],
    isCommon: true,
    run: ifOpen(async (_, visit, manner) => visit.isAway || visit.freeze(manner === "told")),
  },
  suspend: {
    args: [TABS, DURATIONS],
    run: ifOpen(async (stage, visit, ms) => {
      if (visit.isAway) return;
      visit.isAway = true;
      stage.model.begin("outage", visit.device);
      await visit.tab.leave();
      if (!visit.isAway) visit.tab.back();
      await stage.lasting(ms);
      if (visit.isOpen) stage.comeBack(visit);
      stage.model.end("outage", visit.device);
    }),
  },
  signIn: {
    args: [DEVICES, ["alice", "bob"]],
    run: (stage, name, user) => stage.users[name] !== user && Promise.resolve(stage.signIn(name, user)),
  },
  signOut: { args: [TABS, ["named", "unnamed"]], isProbe: true, run: inTab("signOut", signOut) },
  burst: {
    args: [TABS],
    run: inTab("burst", async (stage, visit) => {
      // The tabs of a device share that limit, so bursts that overlap can exceed it.
      // The requests of a burst whose tab has just closed still count.
      const hasClosedTab = stage.model.had("suspended-burst", visit.device, stage.world.now - BURST_STEP_MS);
      expectOnOverlap(stage, visit, "burst", hasClosedTab ? 1 : 2, /^misuse\/queue-full$/);
      const filler = () => visit.client.send({ lane: "log", payload: "filler" });
      for (let sent = 0; sent < BURST_RECORDS; sent += BURST_STEP)
        await Promise.all(Array.from({ length: BURST_STEP }, filler)).catch((thrown) => {
          if (/^client\/(suspended|closed)$/.test(thrown.code)) stage.model.note("suspended-burst", visit.device);
          throw thrown;
        });
    }),
  },
  record: {
    args: [TABS, DURATIONS],
    run: inTab("record", async (stage, visit, ms) => {
      // A second recording takes the place of the first.
      expectOnOverlap(stage, visit, "record", 1, /^client\/no-recording$/);
      const [stop, before] = [await visit.chat.subscription.record(), visit.failures.length];
      await stage.lasting(ms);
      const { file } = await stop();
      const trust = { authority: visit.client.session.authority };
      checkRecording(stage, visit, await visit.tab.imports.verify.audit(file, { trust }), visit.failures.slice(before));
    }),
  },
};
