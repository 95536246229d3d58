/** The warning about a provider that broke the protocol, with evidence for the auditor. */
import { byTestId, element } from "../shared/dom.js";
import { saveEvidence } from "./compare.js";
import { action } from "./dialog.js";

const DISMISSED = "alarm-dismissed-at";

export const isDismissed = (atMs: number): boolean => atMs <= Number(localStorage.getItem(DISMISSED));

export function showAlarm(code: string, explanation: string, evidence?: Uint8Array): void {
  const alarm = byTestId("alarm");
  alarm.dataset.code = code;
  alarm.replaceChildren(
    element("h2", {}, "The provider failed a check"),
    element("p", {}, explanation),
    element("p", { class: "fine" }, "Pages may be missing recent edits. Code: ", element("code", {}, code)),
    element(
      "p",
      { class: "choices" },
      evidence !== undefined &&
        action("Save the evidence", { "data-testid": "evidence" }, async () => saveEvidence(evidence)),
      element("a", { href: "./audit.html", target: "_blank", rel: "noopener" }, "Open the auditor"),
      action("Dismiss", { class: "plain" }, async () => {
        alarm.hidden = true;
        localStorage.setItem(DISMISSED, String(Date.now()));
      }),
    ),
  );
  alarm.hidden = false;
}
