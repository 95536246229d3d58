/** Whether content fits into the heap of a Node process. A browser does not report its heap. */

/** The rest is left for the program and for the garbage collector. */
const USABLE_SHARE = 0.86;
/** Content below this share of the whole heap fits under any flags, so V8 need not be asked. */
const SMALL_SHARE = 1 / 32;
const MIB = 1 << 20;
/** V8 reserves three semi-spaces for its young generation. */
const SEMI_SPACES = 3;
/** `--max-heap-size` gives the young generation at most this share. */
const YOUNG_SHARE = 0.2;
const PROBE_TIMEOUT_MS = 10_000;
const PROBE = `const { workerData } = require("node:worker_threads");
  Atomics.store(workerData, 0, require("node:v8").getHeapStatistics().heap_size_limit / ${MIB});
  Atomics.notify(workerData, 0);`;

let heapBytes: number | undefined;
let oldBytes: number | undefined;

export function hasHeapLimit(): boolean {
  return heapLimit() !== Infinity;
}

/** Whether all copies of one document may take this many bytes of heap. */
export function fitsHeap(bytes: number): boolean {
  if (bytes <= SMALL_SHARE * heapLimit()) return true;
  oldBytes ??= oldGenerationLimit();
  return bytes <= USABLE_SHARE * oldBytes;
}

/** It includes the young generation, which holds no document. */
function heapLimit(): number {
  heapBytes ??= globalThis.process?.getBuiltinModule?.("node:v8")?.getHeapStatistics().heap_size_limit ?? Infinity;
  return heapBytes;
}

/** The size of the young generation depends on Node's version, the machine's memory and flags. */
function oldGenerationLimit(): number {
  const semiSpaceMib = flag("max-semi-space-size");
  // V8 rounds it up to a power of two.
  if (semiSpaceMib) return heapLimit() - SEMI_SPACES * 2 ** Math.ceil(Math.log2(semiSpaceMib)) * MIB;
  if (flag("max-heap-size"))
    return Math.min((flag("max-old-space-size") || Infinity) * MIB, (1 - YOUNG_SHARE) * heapLimit());
  return probeOldGeneration() ?? heapLimit() / 4;
}

/** V8 reports only the sum of its generations, so this asks a thread whose young generation is the smallest possible. */
function probeOldGeneration(): number | undefined {
  // Parcel installs a substitute for a bare `process`.
  const { process } = globalThis;
  // Node's permission model can forbid threads.
  if (process.permission?.has("worker") === false) return undefined;
  const { Worker, resourceLimits } = process.getBuiltinModule("node:worker_threads");
  const limitMib = new Int32Array(new SharedArrayBuffer(4));
  const thread = new Worker(PROBE, {
    eval: true,
    execArgv: [],
    env: {},
    workerData: limitMib,
    resourceLimits: { ...resourceLimits, maxYoungGenerationSizeMb: SEMI_SPACES },
  });
  thread.on("error", (error) => process.emitWarning(error)).unref();
  Atomics.wait(limitMib, 0, 0, PROBE_TIMEOUT_MS);
  const mib = Atomics.load(limitMib, 0);
  return mib > 0 ? (mib - SEMI_SPACES) * MIB : undefined;
}

/** The last value of one of V8's flags, or zero. */
function flag(name: string): number {
  const { process } = globalThis;
  const flags = [process.env.NODE_OPTIONS, ...process.execArgv].join(" ").replaceAll("_", "-");
  return Number([...flags.matchAll(new RegExp(`--${name}=(\\d+)`, "g"))].at(-1)?.[1] ?? 0);
}
