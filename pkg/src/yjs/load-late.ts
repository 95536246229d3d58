import { lateModule } from "../common/late-module.js";

export const loadLate = lateModule(() => import("./late.js"));
