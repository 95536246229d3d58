/** The warning about a provider that broke the protocol, with the evidence that this browser caught. */
import { fromBase64, toBase64 } from "lib0/buffer";
import type { Remuda } from "remuda";
import { ATTRIBUTED, plain, UNATTRIBUTED } from "../audit/words.js";
import { byTestId, element } from "../shared/dom.js";
import { saveEvidence } from "./compare.js";
import { action } from "./dialog.js";
import type { Remembered } from "./memory.js";

const DISMISSED = "alarm-dismissed-at";
/** A provider can repeat a lie without end. */
const MAX_PER_CODE = 4;

/** What the evidence lets another person conclude, weakest first. */
const BLAME = {
  none: "This browser saw it, but has no file that shows it to others.",
  unknown: "The auditor says what the evidence proves.",
  unproven: "This browser saw it, but the auditor finds no violation in the evidence alone.",
  unattributed: `This browser saw it, but the evidence cannot prove who did it. ${UNATTRIBUTED}`,
  provider: `The evidence convicts the provider. ${ATTRIBUTED}`,
};
const STRENGTH = Object.keys(BLAME);

export interface Caught {
  code: string;
  explanation: string;
  atMs: number;
  evidence?: Uint8Array | undefined;
}

type Judged = Caught & { blame: keyof typeof BLAME };

/** Asks the auditor's own verifier, so that the two cannot disagree. */
async function blameOf(evidence: Uint8Array): Promise<Judged["blame"]> {
  const { blame } = await (await import("remuda/verify")).audit(evidence);
  if (blame.contradictions.length + blame.signed.length > 0) return "provider";
  return blame.unattributed.length > 0 ? "unattributed" : "unproven";
}

export class Alarm {
  readonly #caught: Judged[] = [];
  readonly #where = byTestId("alarm");
  #drawn = "";
  /** Shows the warning again after it was dismissed. */
  readonly reopen = action("Show the failed check", { class: "plain", "data-testid": "reopen-alarm" }, async () => {
    this.#draw(0);
    this.#where.scrollIntoView({ block: "nearest" });
  });

  constructor(private readonly remembered: Remembered) {
    this.reopen.hidden = true;
  }

  /** Adds what earlier visits caught. */
  async restore(remuda: Remuda): Promise<void> {
    const conflict = this.remembered.get("conflict");
    if (conflict) this.add({ ...conflict, evidence: fromBase64(conflict.evidence) });
    for (const { code, meaning, atMs, evidence } of await remuda.evidence())
      this.add({ code, explanation: plain(code, meaning), atMs, evidence });
  }

  /** The client stores its own evidence, but not that of a comparison with a teammate. */
  addConflict(conflict: Caught & { evidence: Uint8Array }): void {
    this.add(conflict);
    this.remembered.set("conflict", { ...conflict, evidence: toBase64(conflict.evidence) });
  }

  add(caught: Caught): void {
    const { code, evidence, atMs } = caught;
    const alike = this.#caught.filter((it) => it.code === code && Boolean(it.evidence) === Boolean(evidence));
    const dismissedAtMs = this.#dismissedAtMs;
    const shown = alike.filter((it) => it.atMs > dismissedAtMs === atMs > dismissedAtMs);
    if (shown.length >= MAX_PER_CODE) return;
    const judged: Judged = { ...caught, blame: evidence ? "unknown" : "none" };
    this.#caught.push(judged);
    this.reopen.hidden = false;
    this.#draw();
    if (!evidence) return;
    blameOf(evidence).then(
      (blame) => {
        judged.blame = blame;
        this.#draw();
      },
      (error: unknown) => console.warn("The evidence was not judged.", error),
    );
  }

  get #dismissedAtMs(): number {
    return Number(localStorage.getItem(DISMISSED));
  }

  /** Shows the strongest evidence that is newer than `sinceMs`. */
  #draw(sinceMs = this.#dismissedAtMs): void {
    const [strongest] = this.#caught
      .filter(({ atMs }) => atMs > sinceMs)
      .sort((left, right) => STRENGTH.indexOf(right.blame) - STRENGTH.indexOf(left.blame));
    if (!strongest) return;
    const { code, explanation, evidence, blame } = strongest;
    const [alarm, key] = [this.#where, String(this.#caught.indexOf(strongest))];
    alarm.hidden = false;
    Object.assign(alarm.dataset, { code, blame });
    // The buttons stay under the pointer while the verdict arrives.
    if (key === this.#drawn) {
      byTestId("alarm-blame").replaceChildren(BLAME[blame]);
      return;
    }
    this.#drawn = key;
    alarm.replaceChildren(
      element("h2", {}, "The provider failed a check"),
      element("p", {}, explanation),
      element("p", { "data-testid": "alarm-blame" }, BLAME[blame]),
      element("p", { class: "fine" }, "Pages may be missing recent edits. Code: ", element("code", {}, code)),
      element(
        "p",
        { class: "fine", hidden: evidence ? undefined : "" },
        "The auditor below comes from this wiki’s server. For an independent check, open ",
        element("code", {}, "dist/auditor.html"),
        " of the remuda package, and give it the provider’s key as its trust root.",
      ),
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
  }
}
