/** "Compare with a teammate": two members check that the provider shows both the same history. */
import type { checkpointExchange } from "remuda/monitor";
import { save } from "../audit/save.js";
import { element } from "../shared/dom.js";
import { action, copyField, openDialog, submitForm } from "./dialog.js";

export type Exchange = ReturnType<typeof checkpointExchange>;
export type Comparison = Awaited<ReturnType<Exchange["compare"]>>;

const HEADLINES: Record<Comparison["outcome"], string> = {
  agree: "You both see the same history",
  conflict: "The provider showed you different histories",
  behind: "Waiting for newer edits",
  unknown: "These codes cannot be compared here",
};

export const saveEvidence = (evidence: Uint8Array): void =>
  save(`evidence-${new Date().toISOString().slice(0, 10)}.audit`, new Blob([evidence.slice()]));

export async function openCompare(exchange: Exchange, compared: (comparison: Comparison) => void): Promise<void> {
  const code = await exchange.latest();
  const theirs = element("input", { "data-testid": "their-code", autocomplete: "off", spellcheck: "false" });
  const result = element("div", { role: "status", "data-testid": "comparison" });
  const show = ({ outcome, message, evidence, reply }: Comparison): void => {
    result.replaceChildren(
      element(
        "div",
        { class: "fields", "data-outcome": outcome },
        element("h3", {}, HEADLINES[outcome]),
        outcome !== "agree" && element("p", {}, message),
        evidence && action("Save the evidence", { class: "danger" }, async () => saveEvidence(evidence)),
        reply && element("p", { class: "fine" }, "Send this reply so that your teammate can check too."),
        reply && copyField("Reply", "reply-code", reply),
      ),
    );
  };
  const compare = async (): Promise<void> => {
    result.replaceChildren();
    const comparison = await exchange.compare(theirs.value);
    compared(comparison);
    show(comparison);
  };
  const dialog = openDialog(
    "compare",
    "Compare with a teammate",
    element(
      "p",
      {},
      "A dishonest provider could show each of you different edits. To check, exchange codes by chat or email. A code contains no page text.",
    ),
    element("h3", {}, "Your code"),
    code
      ? copyField("Your code", "my-code", code)
      : element("p", {}, "No code yet. Try again after the next edit is saved."),
    submitForm("Compare", compare, element("label", {}, "Your teammate’s code", theirs)),
    result,
  );
  const closed = new AbortController();
  dialog.addEventListener("close", () => closed.abort());
  exchange.addEventListener("comparison", ({ detail }) => show(detail), { signal: closed.signal });
}
