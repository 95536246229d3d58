// @ts-check
// gzip finds a repeat only within 32 kB, so a module compresses better when similar functions are neighbours.

/** Functions are compared by their sequences of this many bytes. */
const GRAM_BYTES = 6;
/** The next function is the one that has most in common with this many bytes before it. */
const WINDOW_BYTES = 12_000;
/** A sequence that more functions have is in every window anyway. */
const MAX_USERS = 100;
/** Keeps tiny functions from always winning. */
const PRIOR_GRAMS = 40;

/** @typedef {{ users: Entry[], inWindow: number }} Gram */
/** @typedef {{ func: import("./module.mjs").Func, grams: Gram[], shared: number }} Entry */

/** @type {(functions: import("./module.mjs").Func[]) => Entry[]} */
function index(functions) {
  /** @type {Map<number, Gram>} */
  const grams = new Map();
  const entries = functions.map((func) => /** @type {Entry} */ ({ func, grams: [], shared: 0 }));
  for (const entry of entries) {
    const { body } = entry.func;
    for (let at = 0; at + GRAM_BYTES <= body.length; at++) {
      let hash = 0;
      for (let next = at; next < at + GRAM_BYTES; next++) hash = Math.imul(hash ^ Number(body[next]), 0x01000193) + 1;
      const gram = grams.get(hash >> 2) ?? { users: [], inWindow: 0 };
      if (gram.users.length === 0) grams.set(hash >> 2, gram);
      if (gram.users.at(-1) !== entry) gram.users.push(entry);
    }
  }
  for (const gram of grams.values())
    if (gram.users.length > 1 && gram.users.length <= MAX_USERS) for (const entry of gram.users) entry.grams.push(gram);
  return entries;
}

/** @type {(entry: Entry, change: 1 | -1) => void} */
function moveWindow({ grams }, change) {
  for (const gram of grams) {
    gram.inWindow += change;
    if (gram.inWindow === (change > 0 ? 1 : 0)) for (const user of gram.users) user.shared += change;
  }
}

/** Names each function by its rank, for `wasm-opt --reorder-functions-by-name`. @type {(module: import("./module.mjs").Module) => void} */
export function nameBySimilarity({ functions }) {
  // Among equals, the copies of a generic function stay together.
  const waiting = index(functions).sort((one, other) => (one.func.name < other.func.name ? -1 : 1));
  /** @type {(entry: Entry) => number} */
  const likeness = ({ shared, grams }) => shared / (grams.length + PRIOR_GRAMS);
  /** @type {Entry[]} */
  const window = [];
  for (let [rank, bytes] = [0, 0]; waiting.length > 0; rank++) {
    const next = waiting.reduce((best, entry) => (likeness(entry) > likeness(best) ? entry : best));
    waiting.splice(waiting.indexOf(next), 1);
    next.func.name = `f${String(rank).padStart(6, "0")}`;
    moveWindow(next, 1);
    window.push(next);
    bytes += next.func.body.length;
    for (let [oldest = next] = window; bytes - oldest.func.body.length > WINDOW_BYTES; [oldest = next] = window) {
      moveWindow(oldest, -1);
      window.shift();
      bytes -= oldest.func.body.length;
    }
  }
}
