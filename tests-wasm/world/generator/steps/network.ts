/** Faults between a device and the servers. */
import type { Direction } from "../../support/network.js";
import { DEVICES, DURATIONS, type StepKind } from "./step.js";

export const NETWORK_STEPS: Record<string, StepKind> = {
  delay: {
    args: [DEVICES, DURATIONS],
    async run(stage, name, ms) {
      const { link } = stage.device(name);
      link.latencyMs = [200, 1_500];
      await stage.lasting(ms);
      link.latencyMs = [1, 20];
    },
  },
  stall: {
    args: [DEVICES, ["up", "down", "up,down"], DURATIONS],
    run(stage, name, directions, ms) {
      stage.device(name).link.stall(Number(ms), directions.split(",") as Direction[]);
      return stage.lasting(ms);
    },
  },
  cut: {
    args: [DEVICES, ["everything", "provider"], DURATIONS],
    async run(stage, name, what, ms) {
      const { link } = stage.device(name);
      link.cut(what === "provider" ? stage.site.provider.url : undefined);
      await stage.lasting(ms);
      link.restore();
    },
  },
  offline: {
    args: [DEVICES, DURATIONS],
    async run(stage, name, ms) {
      stage.device(name).setOnline(false);
      await stage.lasting(ms);
      stage.device(name).setOnline(true);
    },
  },
  endpointDown: {
    args: [DEVICES, [...DURATIONS, "always"]],
    async run(stage, name, ms) {
      stage.site.outages.set(name, Infinity);
      await stage.lasting(ms);
      stage.site.outages.delete(name);
    },
  },
};
