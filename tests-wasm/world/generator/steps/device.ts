/** Faults of an honest user's device. */
import { emit } from "../../support/realm.js";
import { killConnections, STORAGE_FAULTS } from "../../support/storage-faults.js";
import { DEVICES, ifOpen, type StepKind, TABS } from "./step.js";

export const DEVICE_STEPS: Record<string, StepKind> = {
  /** Nobody corrects the clock, not even when the faults end. */
  deviceClock: {
    args: [DEVICES, ["-18000000", "-90000", "90000", "18000000"]],
    async run(stage, name, ms) {
      stage.device(name).skewMs = Number(ms);
      stage.model.note("clock", name);
    },
  },
  loseWorker: {
    args: [TABS],
    run: ifOpen(async ({ model, world }, { tab, device }) => {
      model.note("breakdown", device);
      const error = new RangeError("Out of memory");
      for (const realm of tab.workers)
        realm.at(world.now, () => emit(realm.scope, Object.assign(new Event("error"), { error })));
    }),
  },
  breakStorage: {
    args: [TABS, STORAGE_FAULTS],
    run: ifOpen(async ({ model }, visit, fault: (typeof STORAGE_FAULTS)[number]) => {
      // A dead connection shows only at its next use.
      model.begin("breakdown", visit.device);
      killConnections(visit.tab, fault);
    }),
  },
};
