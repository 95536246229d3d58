/** Faults between a device and the servers. */
import type { Direction } from "../../support/network.js";
import type { Stage } from "../stage.js";
import { DEVICES, DURATIONS, inTab, make, type StepKind, TABS } from "./step.js";
import { send } from "./user.js";

/** What the proxy before the endpoint answers during an outage. */
const PROXY_ANSWERS: Record<string, ResponseInit> = {
  error: { status: 502 },
  maintenance: { status: 302, headers: { location: "/maintenance.html" } },
};
const SPANS = [...DURATIONS, "always"];

const outage = (stage: Stage, name: string, ms: string): Promise<void> =>
  stage.model.during("outage", name, stage.lasting(ms));

async function cut(stage: Stage, name: string, what: string, ms: string): Promise<void> {
  const { link } = stage.device(name);
  link.cut(what === "provider" ? stage.site.provider.url : undefined);
  await outage(stage, name, ms);
  link.restore();
}

export async function offline(stage: Stage, name: string, ms: string): Promise<void> {
  stage.device(name).setOnline(false);
  await outage(stage, name, ms);
  stage.device(name).setOnline(true);
}

export async function endpointDown(stage: Stage, name: string, ms: string, answer = "error"): Promise<void> {
  stage.site.outages.set(name, PROXY_ANSWERS[answer]);
  await outage(stage, name, ms);
  stage.site.outages.delete(name);
}

export const NETWORK_STEPS: Record<string, StepKind> = {
  delay: {
    args: [DEVICES, DURATIONS],
    async run(stage, name, ms) {
      const { link } = stage.device(name);
      link.latencyMs = [200, 1_500];
      await outage(stage, name, ms);
      link.latencyMs = [1, 20];
    },
  },
  stall: {
    args: [DEVICES, ["up", "down", "up,down"], DURATIONS],
    run(stage, name, directions, ms) {
      stage.device(name).link.stall(Number(ms), directions.split(",") as Direction[]);
      // The bytes stay on their way when the faults end.
      stage.stalledUntilMs = Math.max(stage.stalledUntilMs, stage.world.now + Number(ms));
      return stage.model.during("outage", name, stage.world.timer(Number(ms)));
    },
  },
  cut: { args: [DEVICES, ["everything", "provider"], DURATIONS], run: cut },
  /** The network fails just when a message has reached the provider, so its sender cannot know the outcome. */
  loseAnswer: {
    args: [TABS, SPANS],
    isEveryday: true,
    run: inTab("send", (stage, visit, ms) => {
      const item = make(stage, visit, "message");
      stage.ledger.onArrival.set(item, () => stage.calm.signal.aborted || cut(stage, visit.device, "everything", ms));
      return send(stage, visit, item);
    }),
  },
  offline: { args: [DEVICES, DURATIONS], run: offline },
  endpointDown: { args: [DEVICES, SPANS, Object.keys(PROXY_ANSWERS)], run: endpointDown },
};
