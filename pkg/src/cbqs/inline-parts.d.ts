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
