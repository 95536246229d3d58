/** The warning about a provider that broke the protocol, with evidence for the auditor. */
import type { Remuda } from "remuda";
import { byTestId, element } from "../shared/dom.js";
import { saveEvidence } from "./compare.js";
import { action } from "./dialog.js";

const PROBES = 20;
const PROBE_INTERVAL_MS = 500;

export function showAlarm(code: string, explanation: string, evidence: () => Promise<Uint8Array>): void {
  const alarm = byTestId("alarm");
  alarm.dataset.code = code;
  alarm.replaceChildren(
    element("h2", {}, "The provider failed a check"),
    element("p", {}, explanation),
    element("p", { class: "fine" }, "Pages may be missing recent edits. Code: ", element("code", {}, code)),
    element(
      "p",
      { class: "choices" },
      action("Save the evidence", { "data-testid": "evidence" }, async () => saveEvidence(await evidence())),
      element("a", { href: "./audit.html", target: "_blank", rel: "noopener" }, "Open the auditor"),
    ),
  );
  alarm.hidden = false;
}

/** Records how the provider answers for new, empty records on the cursor lane. Throws unless that shows a violation. */
export async function recordEvidence(remuda: Remuda, lane: string): Promise<Uint8Array> {
  const subscription = remuda.subscribe({ lanes: [lane], verification: "scoped-proofs" });
  const key = await subscription.key();
  const stop = await subscription.record();
  const end = new AbortController();
  remuda.addEventListener("failure", ({ detail }) => detail.key === key && end.abort(), { signal: end.signal });
  let file: Uint8Array;
  try {
    for (let probe = 0; probe < PROBES && !end.signal.aborted; probe++) {
      await Promise.all([0, 1].map(() => remuda.send({ lane, payload: new Uint8Array() })));
      await remuda.wait(PROBE_INTERVAL_MS);
    }
  } finally {
    end.abort();
    ({ file } = await stop());
  }
  const { audit } = await import("remuda/verify");
  if ((await audit(new Blob([file.slice()]))).verdict === "violations") return file;
  throw new Error("The provider answered correctly this time, so there is no evidence to save.");
}
