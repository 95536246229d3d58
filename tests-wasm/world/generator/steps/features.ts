/** The parts of the application beside the chat and the document: packing, presence, other readers and a bot. */
import { wasDisturbed } from "../checks/calls.js";
import { confirmDurable } from "../checks/log.js";
import { describe, type Item, SECRET } from "../model.js";
import { rawClient } from "../raw-client.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";
import { type Action, CHOICES, chosen, inTab, make, type StepKind, TABS } from "./step.js";
import { send, track } from "./user.js";

const pack: Action = (stage, visit) => {
  const packer = new visit.tab.imports.pack.Packer(visit.client, { lane: "packed", ...stage.options.draw("Packer") });
  const items = [1, 2, 3].map((): Item => make(stage, visit, "packed"));
  return Promise.all(items.map((item) => track(stage, item, packer.append(item.text))));
};

/** A long-poll client starts a new session for a new reader, and then sends one request at a time. */
const POLLS_TO_START = 16;

function timeToStartMs({ client, tab }: Visit): number {
  const roundTripMs = 2 * tab.device.link.latencyMs[1];
  return Math.max(3_000, client.status.transport === "long-poll" ? POLLS_TO_START * roundTripMs : 0);
}

/** A tail that has had time to start paints the page's next message. A live view also confirms it. */
const tail: Action = async (stage, visit, view = "tail") => {
  const [{ world, model }, painted, stop] = [stage, [] as string[], new AbortController()];
  const startMs = world.now;
  const paint = async (): Promise<void> => {
    for await (const { kind, payload } of visit.client[view]({ lanes: ["chat"], onGap: "accept", signal: stop.signal }))
      if (payload && (view === "tail" || kind === "record")) painted.push(Buffer.from(payload).toString());
  };
  const write = async (): Promise<void> => {
    await world.timer(timeToStartMs(visit));
    if (!visit.isOpen || visit.isAway) return;
    const item = make(stage, visit, "message");
    await send(stage, visit, item);
    await world.timer(1_000);
    if (visit.isOpen && !painted.join().includes(item.text) && !wasDisturbed(stage, visit, startMs))
      model.report(`delivery/${view}-misses`, `${visit} does not paint ${describe(item)}`);
  };
  const painting = paint().catch((thrown) => stop.signal.aborted || Promise.reject(thrown));
  await Promise.all([painting, write().finally(() => stop.abort())]);
};

/** A second reader that resumes after a message gets the later ones, in their order. */
export const resume: Action = async ({ model, features, options }, visit, choice, by = "item") => {
  const last = chosen(visit.messages.slice(0, -1), choice);
  if (!last || visit.options.from !== "start" || last.record.item < 1n) return;
  const later = visit.messages.slice(visit.messages.indexOf(last) + 1);
  // A position is read from the provider, which may have lost what this device still has.
  if (by === "position" && (visit.tenant.mayHaveGap || visit.tenant.restores.length > 0)) return;
  const after = by === "item" ? last.record.item : last.position;
  // An item number belongs to the subscription that gave it.
  const prove = by === "item" && features.has("claims") && { prove: false };
  const drawn = options.draw("messages", { later });
  const expected = later.slice(0, later.findIndex(({ position }) => position === drawn.through) + 1 || undefined);
  // The page's own reader has judged each skipped record.
  const onSkip = (): void => {};
  const isRead = (): boolean => expected.every(({ data }) => model.isErased(data));
  if (isRead() && !drawn.through) return;
  let previous = last.data;
  for await (const { data } of await visit.client.messages("chat", { after, onSkip, ...prove, ...drawn })) {
    while (expected.length > 0 && expected[0].data !== data && model.isErased(expected[0].data)) expected.shift();
    if (expected.length === 0 && !drawn.through) return;
    if (data !== expected.shift()?.data)
      return model.report("delivery/resumes-elsewhere", `${visit} gets ${data} after ${previous}`);
    if (isRead() && !drawn.through) return;
    previous = data;
  }
  if (!isRead() && !visit.isClosing) model.report("delivery/ends-early", `${visit} ends after ${previous}`);
};

/** A member with assigned lanes appends to another lane. The provider must not log it. */
const trespass: Action = async (stage, visit) => {
  if (!stage.features.has("assigned") || visit.user !== "bob" || !visit.isConfirmed) return;
  const item = Object.assign(make(stage, visit, "message"), { isUnauthorized: true });
  visit.expectedErrors.push(/^provider\/(lane-scope|verb)-denied$/);
  await (await visit.client.append({ lane: "private", payload: item.text })).durable;
  if (item.records.length > 0) stage.model.report("log/foreign-lane", `the provider has logged ${describe(item)}`);
};

/** The bot has explicit options, so it signs nothing. With authors, readers must skip its message. */
async function bot(stage: Stage): Promise<void> {
  const visit = await stage.use("r");
  if (!visit || !stage.site.answers.has("r/acme")) return;
  // The bot has no `renewGrant`, and no application that would load it again.
  visit.isDishonest = true;
  const talk = async (): Promise<void> => {
    const [client, item] = [await rawClient(stage, visit), stage.model.add("message", visit)];
    item.isUnauthorized = stage.features.has("authors");
    if (item.isUnauthorized) stage.model.note("unsigned-message", visit.tenant.name);
    await (await client.append({ lane: await visit.client.lane("chat"), payload: JSON.stringify(item.text) })).durable;
    confirmDurable(stage, visit.device, item);
  };
  await Promise.race([visit.attempt("bot", talk), stage.world.timer(10_000)]);
  await visit.tab.close();
}

export const FEATURE_STEPS: Record<string, StepKind> = {
  pack: { args: [TABS], isProbe: true, run: inTab("send", pack) },
  resume: { args: [TABS, CHOICES, ["item", "position"]], isProbe: true, run: inTab("messages", resume) },
  trespass: { args: [TABS], isProbe: true, run: inTab("send", trespass) },
  tail: { args: [TABS, ["tail", "live"]], streamClass: "fast", isProbe: true, run: inTab("tail", tail) },
  presence: {
    args: [TABS],
    isProbe: true,
    run: inTab("presence", async ({ world }, visit) => {
      const state = `${SECRET}${visit.device} at ${world.now}`;
      visit.room ??= visit.tab.imports.presence.presence(visit.client, { lane: "chat", state });
      visit.room.set(state);
    }),
  },
  /** `convergence.ts` checks that the other pages stop showing this one. */
  leaveRoom: {
    args: [TABS],
    isProbe: true,
    needs: ["presence"],
    run: inTab("presence", async (_, visit) => {
      const room = visit.room ?? visit.tab.imports.presence.presence(visit.client, { lane: "chat", state: "passing" });
      visit.room = undefined;
      await room.leave();
    }),
  },
  bot: { args: [], isProbe: true, run: bot },
};
