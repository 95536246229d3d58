import { RemudaError } from "./error.js";
import type { WasmSource } from "./wasm.js";
import { compile } from "./wasm.js";

/** The one module of an artefact in this page: compiled once, whoever asks; tried again after it failed. */
export class SharedModule {
  #source: (() => WasmSource | Promise<WasmSource>) | null;
  #module: Promise<WebAssembly.Module> | null = null;

  /** `source` is where it is when nobody says otherwise. */
  constructor(source: (() => WasmSource | Promise<WasmSource>) | null) {
    this.#source = source;
  }

  /** Whether it is loading or has loaded. */
  get isRequested(): boolean {
    return this.#module !== null;
  }

  /** What `source` gives is used from the first call that succeeds; later ones change nothing. */
  load(source?: WasmSource | Promise<WasmSource>): Promise<WebAssembly.Module> {
    this.#module ??= this.#compile(source).catch((thrown: unknown) => {
      this.#module = null;
      throw thrown;
    });
    return this.#module;
  }

  async #compile(source: WasmSource | Promise<WasmSource> | undefined): Promise<WebAssembly.Module> {
    // After a failure, a later call without a source tries the same URL again.
    if (typeof source === "string" || source instanceof URL) this.#source ??= () => source;
    const from = source ?? this.#source?.();
    if (from === undefined) throw RemudaError.client("client/not-initialised");
    return compile(from);
  }
}
