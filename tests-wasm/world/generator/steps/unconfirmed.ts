/** Pages that end before the endpoint has named their user, and sign-ins that expire. */
import { APP } from "../../support/world.js";
import { expectOfflineStart } from "../checks/offline.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";
import { edit } from "./editor.js";
import { upload } from "./files.js";
import { sendSized } from "./limits.js";
import { endpointDown, offline } from "./network.js";
import { type Action, DEVICES, DURATIONS, inTab, type StepKind, TABS } from "./step.js";
import { retract, send } from "./user.js";

/** A page without a network has read its storage by then. */
export const LOAD_MS = 900;
const ENDINGS = ["close", "crash", "freeze"];

/** What the user does before the usual message and edit. */
const EXTRAS: Record<string, Action> = {
  retract,
  oversized: (stage, visit) => sendSized(stage, visit, "aboveFrame"),
  file: async (stage, visit) => visit.queue && upload(stage, visit, "small"),
};

const EXTRA_CHOICES = ["plain", "plain", "plain", "retract", "retract", "file", "file", "oversized"];

/** Resolves once the page says that a message and an edit are stored. */
export async function write(stage: Stage, visit: Visit, extra?: string): Promise<void> {
  if (!(await visit.ready) || !visit.isOpen) return;
  if (extra in EXTRAS) {
    void visit.attempt("send", () => EXTRAS[extra](stage, visit));
    await stage.world.timer(100);
    if (!visit.isOpen) return;
  }
  await store(stage, visit, visit.page ? [send, edit] : [send]);
}

/** Resolves once the page says that each write is stored. */
function store(stage: Stage, visit: Visit, writes: Action[]): Promise<void> {
  return new Promise((stored) => {
    let left = writes.length;
    visit.onStored = () => --left === 0 && stored();
    void visit.attempt("send", () => Promise.all(writes.map((it) => it(stage, visit))));
  });
}

async function end(visit: Visit, ending: string): Promise<void> {
  if (visit.isOpen) await (ending === "freeze" ? visit.freeze(true) : visit.tab[ending]());
}

/** An open page asks for a new grant while the sign-in has expired. The user then signs in again. */
const expire: Action = async (stage, { device, client }, answer, ms) => {
  const { model, site } = stage;
  const signInLater = async (): Promise<void> => {
    site.expiredSignIns.set(device, answer);
    await model.during("expired-sign-in", device, stage.lasting(ms));
    site.expiredSignIns.delete(device);
  };
  await Promise.all([signInLater(), client.renew()]);
};

export const UNCONFIRMED_STEPS: Record<string, StepKind> = {
  /** A user opens a tab without a network and writes. The tab ends as soon as it says that everything is stored, or a moment later. */
  visitOffline: {
    args: [DEVICES, ENDINGS, ["atOnce", "loaded", "loaded"], EXTRA_CHOICES],
    isEveryday: true,
    async run(stage, name, ending, start = "atOnce", extra = "plain") {
      const away = offline(stage, name, "3000");
      const visit = await stage.load(`${name}3`);
      const checkStart = expectOfflineStart(stage, visit);
      const startAndWrite = async (): Promise<void> => {
        if (start === "loaded") await stage.world.timer(LOAD_MS);
        const { link } = stage.device(name);
        // A skip of time ends the wait early, and on a delayed link the first request has not failed yet.
        const hadTime = stage.world.now === visit.openedAtMs + LOAD_MS && link.latencyMs[1] < LOAD_MS;
        if (hadTime && !link.reaches(APP)) checkStart();
        await write(stage, visit, extra);
        // The message takes longer to store than the edit, and would hide an early answer of `whenStored()`.
        const crashesAtOnce = ending === "crash" && start === "atOnce";
        if (crashesAtOnce && visit.page && visit.chat && visit.isOpen) await store(stage, visit, [edit]);
      };
      await Promise.race([startAndWrite(), stage.lasting(2_000)]);
      if (start === "loaded") await stage.lasting(LOAD_MS);
      await Promise.all([away, end(visit, ending)]);
    },
  },
  /** The same with a network, while only the endpoint is down. */
  visitUnconfirmed: {
    args: [DEVICES, ENDINGS, EXTRA_CHOICES],
    async run(stage, name, ending, extra) {
      const down = endpointDown(stage, name, "3000");
      const visit = await stage.load(`${name}3`);
      await Promise.race([write(stage, visit, extra), stage.lasting(2_000)]);
      await Promise.all([down, end(visit, ending)]);
    },
  },
  expire: { args: [TABS, ["401", "redirect"], DURATIONS], isCommon: true, run: inTab("renew", expire) },
};
