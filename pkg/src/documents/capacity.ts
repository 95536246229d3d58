/** V8's heap limit includes its young generation, which holds no document. */
const YOUNG_BYTES = 48 << 20;
/** The rest is left for the program and for the garbage collector. */
const USABLE_SHARE = 0.86;

let heapLimit: number | undefined;

/** The bytes of heap that all copies of one document may take in this process. A browser does not say. */
export function capacity(): number {
  heapLimit ??= globalThis.process?.getBuiltinModule?.("node:v8")?.getHeapStatistics().heap_size_limit ?? Infinity;
  return USABLE_SHARE * Math.max(heapLimit - YOUNG_BYTES, heapLimit / 4);
}
