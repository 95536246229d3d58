/**
 * One timer serves all lists of a client, so that React renders their changes together.
 * With a timer for each list, an effect's update can stay pending through 50 renders. React takes that for an endless loop.
 */
import type { Remuda } from "../cbqs/page/remuda.js";

const due = new WeakMap<Remuda, Set<() => void>>();

/** Calls `draw` in a later task, once for any number of calls until then. */
export function drawSoon(remuda: Remuda, draw: () => void): void {
  if (!due.has(remuda)) setTimeout(() => drawAll(remuda));
  due.set(remuda, (due.get(remuda) ?? new Set<() => void>()).add(draw));
}

function drawAll(remuda: Remuda): void {
  const draws = due.get(remuda) ?? [];
  due.delete(remuda);
  for (const draw of draws) draw();
}
