/** Applies the trust root's form. */
import { hasKeyLine, parseKeyLine } from "remuda/inspect";
import { byTestId, say } from "../shared/dom.js";
import type { Chosen } from "./files.js";
import { field, onSubmit } from "./forms.js";
import { notice, reason } from "./notice.js";

/** The value of each field that a line of keys fills. */
function fieldsOf(keys: ReturnType<typeof parseKeyLine>): Record<string, string | undefined> {
  return {
    "trust-key": keys.providerKey,
    "trust-authority": keys.authority,
    "trust-erasure": keys.erasureKey,
    "trust-stream": keys.streamId,
    "trust-chain": keys.context ?? keys.chainId,
  };
}

const KEY_FIELDS = Object.keys(fieldsOf({}));

/** Moves a line of keys into the single fields, also if it was pasted as the provider key. */
function takeKeyLine(): void {
  const key = field("trust-key") ?? "";
  const line = field("trust-line") ?? (hasKeyLine(key) && key);
  if (!line) return;
  const fields = fieldsOf(parseKeyLine(line));
  // The keys of an earlier stream must not stay.
  for (const id of KEY_FIELDS) byTestId<HTMLInputElement>(id).value = fields[id] ?? "";
  byTestId<HTMLTextAreaElement>("trust-line").value = "";
  notice(null);
}

export function onTrustRoot(changed: () => void): void {
  // A line that waits in the form must not replace the key that the auditor then gives.
  byTestId("trust-form").addEventListener("input", ({ target }) => {
    const { fills, testid } = (target as HTMLElement).dataset;
    if (KEY_FIELDS.includes(fills ?? testid ?? "")) byTestId<HTMLTextAreaElement>("trust-line").value = "";
  });
  onSubmit("trust-form", () => {
    try {
      takeKeyLine();
    } catch (thrown) {
      return notice(`The line of keys was not applied: ${reason(thrown)}`);
    }
    const set = ["key", "authority", "erasure", "node", "stream", "chain"].filter((name) => field(`trust-${name}`));
    say(byTestId("trust-state"), set.join(", ") || "not set");
    byTestId<HTMLDetailsElement>("trust").open = false;
    changed();
  });
}

/**
 * Shows the keys of dropped files in the form, and returns the words that ask the auditor to apply them.
 * They are not applied at once, because an export's sender could put keys of their own beside it.
 */
export function offerKeys(keys: Chosen["keys"]): string {
  byTestId<HTMLTextAreaElement>("trust-line").value = keys.map(({ text }) => text.trim()).join("\n");
  byTestId<HTMLDetailsElement>("trust").open = true;
  const names = keys.map(({ name }) => name).join(", ");
  return `Found keys in ${names}. Press Apply only if they came from the stream’s owner, by another route than the export.`;
}
