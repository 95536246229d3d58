/** Writes the page `building.html` under the name of each page that is not built yet. */
import type { Plugin } from "vite";

export const PLACEHOLDER = "building.html";

export function placeholders(names: readonly string[]): Plugin {
  return {
    name: "remuda-placeholders",
    // Vite adds the HTML files to the bundle in a plugin of its own.
    enforce: "post",
    generateBundle(_, bundle) {
      const page = bundle[PLACEHOLDER];
      if (page?.type !== "asset") throw new Error(`${PLACEHOLDER} must be an input of the build.`);
      for (const fileName of names) this.emitFile({ type: "asset", fileName, source: page.source });
      delete bundle[PLACEHOLDER];
    },
  };
}
