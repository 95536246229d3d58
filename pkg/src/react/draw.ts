/**
 * One timer serves the lists of all hooks, so that React renders their changes together.
 * With a timer for each list, an effect's update can stay pending through 50 renders. React takes that for an endless loop.
 */
const due = new Set<() => void>();

/** Calls `draw` in a later task, once for any number of calls until then. */
export function drawSoon(draw: () => void): void {
  if (due.size === 0) setTimeout(drawAll);
  due.add(draw);
}

function drawAll(): void {
  const draws = [...due];
  due.clear();
  for (const draw of draws) draw();
}
