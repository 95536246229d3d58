/** The page's copies of a worker's script and WebAssembly. With them a worker can restart after a deploy has removed its files. */

export class RetainedFiles {
  static readonly #all = new WeakMap<object, RetainedFiles>();
  /** The first script that a worker sent. It matches the modules. */
  script: Blob | undefined;
  readonly #modules = new Map<string, WebAssembly.Module>();

  /** The files of the workers that `factory` starts. */
  static of(factory: object): RetainedFiles {
    const files = RetainedFiles.#all.get(factory) ?? new RetainedFiles();
    RetainedFiles.#all.set(factory, files);
    return files;
  }

  /** Stores a module if one is given. Returns the stored module of that name. */
  readonly module = (name: string, module?: WebAssembly.Module): WebAssembly.Module | undefined => {
    if (module) this.#modules.set(name, module);
    return this.#modules.get(name);
  };
}
