import { ADMISSION_STEPS } from "./admission.js";
import { DEVICE_STEPS } from "./device.js";
import { EDITOR_STEPS } from "./editor.js";
import { ERASURE_STEPS } from "./erasure.js";
import { FEATURE_STEPS } from "./features.js";
import { FILE_STEPS } from "./files.js";
import { HOUSEKEEPING_STEPS } from "./housekeeping.js";
import { INVENTORY_STEPS } from "./inventory.js";
import { LARGE_LIMIT_STEPS } from "./large-limits.js";
import { LIMIT_STEPS } from "./limits.js";
import { MEMBER_STEPS } from "./member.js";
import { NETWORK_STEPS } from "./network.js";
import { OPERATOR_STEPS } from "./operator.js";
import { OWNER_STEPS } from "./owner.js";
import { PROVIDER_STEPS } from "./provider.js";
import { QUEUE_STEPS } from "./queue.js";
import { SERVER_STEPS } from "./server.js";
import { joinSteps, type StepKind } from "./step.js";
import { TIME_STEPS } from "./time.js";
import { UNCONFIRMED_STEPS } from "./unconfirmed.js";
import { USER_STEPS } from "./user.js";
import { VIEW_STEPS } from "./views.js";

/** A seed draws a few actors. Those with many kinds of fault stand here twice. */
export const ACTORS: Record<string, StepKind>[] = [
  ...[USER_STEPS, NETWORK_STEPS, OWNER_STEPS, OPERATOR_STEPS, PROVIDER_STEPS, MEMBER_STEPS].flatMap((steps) => [
    steps,
    steps,
  ]),
  ...[EDITOR_STEPS, FEATURE_STEPS, joinSteps(FILE_STEPS, QUEUE_STEPS), SERVER_STEPS, DEVICE_STEPS, TIME_STEPS],
  ...[UNCONFIRMED_STEPS, LIMIT_STEPS, VIEW_STEPS],
];

export const STEPS: Record<string, StepKind> = joinSteps(
  ...new Set(ACTORS),
  ADMISSION_STEPS,
  ERASURE_STEPS,
  HOUSEKEEPING_STEPS,
  INVENTORY_STEPS,
  LARGE_LIMIT_STEPS,
);
