import { AUTHORS_REGRESSIONS } from "./authors.js";
import { COPIES_REGRESSIONS } from "./copies.js";
import { DOCUMENTS_REGRESSIONS } from "./documents.js";
import { MOVED_WORK_REGRESSIONS } from "./moved-work.js";
import { OUTBOX_REGRESSIONS } from "./outbox.js";
import { READING_REGRESSIONS } from "./reading.js";
import type { Regression } from "./regression.js";
import { RETENTION_REGRESSIONS } from "./retention.js";
import { SIGN_IN_REGRESSIONS } from "./sign-in.js";

export const REGRESSIONS: Regression[] = [
  ...AUTHORS_REGRESSIONS,
  ...COPIES_REGRESSIONS,
  ...DOCUMENTS_REGRESSIONS,
  ...MOVED_WORK_REGRESSIONS,
  ...OUTBOX_REGRESSIONS,
  ...READING_REGRESSIONS,
  ...RETENTION_REGRESSIONS,
  ...SIGN_IN_REGRESSIONS,
];
