/** How deeply a user's value may nest. */

/** Yjs and `JSON.stringify` recurse into values. Every engine's stack has room for this many levels. */
export const MAX_DEPTH = 1_000;

/** Whether a value has more levels than `MAX_DEPTH`. A cycle does not count as depth. */
export function isTooDeep(value: unknown): boolean {
  const seen = new Set<unknown>();
  let level: unknown[] = [value];
  for (let depth = 0; depth <= MAX_DEPTH; depth++) {
    const containers = level.filter((it) => typeof it === "object" && it !== null && !seen.has(it)) as object[];
    if (containers.length === 0) return false;
    for (const container of containers) seen.add(container);
    level = containers.flatMap((container) => Object.values(container));
  }
  return true;
}

export const TOO_DEEP = `nested too deeply; flatten it to at most ${MAX_DEPTH} levels`;
