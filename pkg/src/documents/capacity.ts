/** A reader has up to three copies of a document, and an object takes up to about 300 bytes in each. */
const HEAP_PER_OBJECT = 1_000;

/** How many objects of one document fit into this process. A browser does not say. */
export function capacity(): number {
  const heap = globalThis.process?.getBuiltinModule?.("node:v8")?.getHeapStatistics().heap_size_limit;
  return (heap ?? Infinity) / HEAP_PER_OBJECT;
}
