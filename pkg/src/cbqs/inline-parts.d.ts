/** Written by `scripts/bundle.mjs`, after the compiler has run. */
declare module "*/generated/inline/parts.js" {
  /** The client's WebAssembly, gzipped, in base64. */
  export const WASM: string;
  /** The worker as one module. */
  export const WORKER: string;
}

declare module "*/generated/inline/kernels.js" {
  /** The SIMD kernels' WebAssembly, gzipped, in base64. */
  export const KERNELS: string;
}

declare module "*/generated/inline/node.js" {
  /** The WebAssembly of the other entries that servers use, by name, gzipped, in base64. */
  export const MODULES: Record<string, string>;
  /** The thread of Node clients as one CommonJS script. */
  export const THREAD: string;
}
