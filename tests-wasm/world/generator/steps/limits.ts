/** Inputs just below and just above the limits of `pkg/docs/limits.md`. */
import { describe } from "../model.js";
import { type Action, inTab, make, type StepKind, TABS } from "./step.js";
import { track } from "./user.js";

const RECORD_BYTES = 256 << 10;
/** The most that a signature and the encryption add to a payload. */
const OVERHEAD_BYTES = 116 + 16;
/** The protocol's own bound, which the client applies without asking the provider. */
const FRAME_BYTES = 1 << 20;
const SIZES = {
  belowRecord: RECORD_BYTES - OVERHEAD_BYTES,
  aboveRecord: RECORD_BYTES + 1,
  aboveFrame: FRAME_BYTES + 1,
};

/** A message of the chat, padded with spaces. One that is too large must be refused, and must hold up no other. */
export const sendSized: Action = async (stage, visit, size) => {
  const item = make(stage, visit, "message");
  item.isOversized = SIZES[size] > RECORD_BYTES;
  if (item.isOversized && item.isHeld) stage.model.happened.add("oversized while held");
  const payload = JSON.stringify(item.text).padEnd(SIZES[size]);
  try {
    await track(stage, item, visit.client.append({ lane: "chat", payload }));
  } catch (thrown) {
    if (!item.isOversized || !/too-large$|^(client\/invalid-|misuse\/)argument$/.test(thrown.code)) throw thrown;
  }
  if (item.isOversized && item.records.length > 0) stage.model.report("limits/accepted:record", describe(item));
};

export const LIMIT_STEPS: Record<string, StepKind> = {
  sendLarge: { args: [TABS, Object.keys(SIZES)], run: inTab("send", sendSized) },
};
