/** Connects a WebAssembly module to the SIMD kernels, which are a module of their own. */
import { KERNELS } from "../../generated/inline/kernels.js";
import { initSync, Scratch } from "../../generated/simd/remuda_simd.js";
import { unpackWasm } from "./packed.js";

/** `crate/wire/src/accelerator.rs` defines the kernels. The result replaces the start of `data`. */
export interface Kernels {
  run(kernel: number, parameters: Uint8Array, data: Uint8Array): void;
}

let loading: Promise<Kernels | null> | undefined;

/** Returns false in an engine without SIMD. The module then computes the same results with its libraries. */
export async function accelerate(install: (kernels: Kernels) => void): Promise<boolean> {
  const kernels = await loadKernels();
  if (kernels) install(kernels);
  return kernels !== null;
}

/** Compiles the kernels once. */
export function loadKernels(): Promise<Kernels | null> {
  loading ??= load();
  return loading;
}

async function load(): Promise<Kernels | null> {
  if (!globalThis.DecompressionStream) return null;
  const bytes = await unpackWasm(KERNELS).arrayBuffer();
  if (!WebAssembly.validate(bytes)) return null;
  const { memory } = initSync({ module: await WebAssembly.compile(bytes) });
  let scratch = new Scratch(0);
  let view = new Uint8Array();
  return {
    run(kernel, parameters, data) {
      const start = parameters.length;
      if (start + data.length > view.length) {
        const length = 2 * (start + data.length);
        scratch.free();
        scratch = new Scratch(length);
        view = new Uint8Array(memory.buffer, scratch.address(), length);
      }
      view.set(parameters);
      view.set(data, start);
      data.set(view.subarray(start, start + scratch.run(kernel, start, data.length)));
    },
  };
}
