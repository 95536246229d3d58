/** The heap that a reader needs for each object, in all its copies of the document. */
const HEAP_PER_OBJECT = 2_000;

/** How many objects of one document fit into this process. A browser does not say. */
export function capacity(): number {
  const heap = globalThis.process?.getBuiltinModule?.("node:v8")?.getHeapStatistics().heap_size_limit;
  return (heap ?? Infinity) / HEAP_PER_OBJECT;
}
