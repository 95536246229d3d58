/** The edits of one long document. */
import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { randomness } from "./random.js";

export type Patch = [at: number, deleted: number, inserted: string];

/** `REMUDA_TRACE` names a `.json.gz` in the format of josephg/editing-traces. Without it a trace is generated. */
export function editingTrace(count: number): Patch[] {
  if (process.env.REMUDA_TRACE) {
    const { txns } = JSON.parse(gunzipSync(readFileSync(process.env.REMUDA_TRACE)).toString());
    return txns.flatMap(({ patches }: { patches: Patch[] }) => patches).slice(0, count);
  }
  const random = randomness(1);
  let [cursor, length] = [0, 0];
  return Array.from({ length: count }, (): Patch => {
    if (random() < 0.02) cursor = Math.floor(random() * length);
    const deletes = cursor > 0 && random() < 0.06;
    length += deletes ? -1 : 1;
    return deletes ? [--cursor, 1, ""] : [cursor++, 0, "etaoin shr".charAt(random() * 10)];
  });
}
