// @ts-check
// A CommonJS program can load Yjs with `require` or with `import()`, before or after this package. Each gives another copy,
// so the package chooses its copy at the first use. The build copies this file to `dist`.

/** Whether the program uses the copy of `import()`. @type {boolean | undefined} */
let isImported;

/** Yjs sets this global when any copy loads. */
const LOADED = "__ $YJS$ __";

/** Whether some copy of Yjs has loaded, and none through `require`. A bundle has its own list of modules, so it cannot tell. */
function isOnlyImported() {
  const required = Object.keys(require.cache ?? {});
  const hasRequired = required.some((path) => /[\\/]yjs[\\/]dist[\\/]yjs\.cjs$/.test(path));
  return LOADED in globalThis && required.includes(__filename) && !hasRequired;
}

/** @typedef {() => Record<string, unknown>} Copy */

/** Gives `target` the exports of the chosen copy. @type {(target: object, names: string[], required: Copy, imported: Copy) => void} */
exports.forward = (target, names, required, imported) => {
  /** @type {Record<string, unknown> | undefined} */
  let copy;
  /** @type {(name: string) => unknown} */
  const read = (name) => {
    isImported ??= isOnlyImported();
    copy ??= isImported ? imported() : required();
    return copy[name];
  };
  for (const name of names) Object.defineProperty(target, name, { enumerable: true, get: () => read(name) });
};

/** A program may have loaded both copies. Its first document then shows which one it uses. @type {<T extends Function>(provider: T) => T} */
exports.choosingByDocument = (provider) =>
  new Proxy(provider, {
    construct(target, args, newTarget) {
      const [, , doc] = args;
      if (doc?.store) isImported ??= isOnlyImported() || !(doc instanceof require("yjs").Doc);
      return Reflect.construct(target, args, newTarget);
    },
  });
