/** Reads the line of keys that `remuda export` prints. It has the flags of `remuda audit`. */

/** The field of the trust root's form for each flag. */
const FIELDS = {
  "provider-key": "trust-key",
  authority: "trust-authority",
  "erasure-key": "trust-erasure",
  stream: "trust-stream",
  chain: "trust-chain",
  context: "trust-chain",
} as const;

export const KEY_FIELDS: string[] = Object.values(FIELDS);

const FLAG = new RegExp(String.raw`--(${Object.keys(FIELDS).join("|")})(?![\w-])[=\s]*["']?((?!--)[^\s"']+)?`, "g");

export const hasKeyLine = (text: string): boolean => /--provider-key[=\s]/.test(text);

/**
 * The value of each field, which is empty if the line has none. Keys of an earlier stream must not stay.
 * Other text around the line is ignored, because it may come in a mail or with the command's whole output.
 */
export function parseKeyLine(text: string): Record<string, string> {
  const values: Record<string, string> = Object.fromEntries(KEY_FIELDS.map((id) => [id, ""]));
  for (const [, flag, value] of text.matchAll(FLAG)) {
    const id = FIELDS[flag as keyof typeof FIELDS];
    if (!value) throw new Error(`--${flag} has no value. Copy the whole line.`);
    if (values[id] && values[id] !== value) throw new Error(`--${flag} has two values. Give the line of one stream.`);
    values[id] = value;
  }
  if (!values["trust-key"]) throw new Error("it has no --provider-key. Give the last line of `remuda export`.");
  return values;
}
