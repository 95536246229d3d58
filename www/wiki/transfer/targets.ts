/** Finds the file that a relative address means, in the spellings that documentation tools use. */
import { percentDecoded } from "../content/addresses.js";
import { folded, folderOf, join, nameOf } from "./paths.js";

export class Targets<T> {
  readonly #exact = new Map<string, T>();
  readonly #folded = new Map<string, T>();

  /** The first target for a path wins. */
  add(path: string, target: T): void {
    if (!this.#exact.has(path)) this.#exact.set(path, target);
    if (!this.#folded.has(folded(path))) this.#folded.set(folded(path), target);
  }

  /** `from` is the file that has the address. */
  find(from: string, address: string): T | undefined {
    const written = address.replace(/[?#].*/s, "");
    for (const path of new Set([percentDecoded(written), written])) {
      for (const candidate of candidates(folderOf(from), path)) {
        const found = this.#exact.get(candidate) ?? this.#folded.get(folded(candidate));
        if (found) return found;
      }
    }
    return undefined;
  }

  /** Single files have no folders, so only their names can match. */
  findByName(address: string): T | undefined {
    return this.find("", nameOf(address.replace(/[?#].*/s, "")));
  }
}

function candidates(folder: string, path: string): string[] {
  const bases = [folder];
  // The root of the site that an absolute path starts from can be any folder above the file, or `static` in one.
  if (path.startsWith("/")) {
    for (let above = folder; above; bases.unshift(above)) above = folderOf(above);
    bases.push(...bases.flatMap((base) => [join(base, "static"), join(base, "public")]));
  }
  return bases.flatMap((base) => [join(base, path), join(base, path.replace(/\.html?$/i, ""))]);
}
