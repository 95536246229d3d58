/** Names the files of an audit in its report. */
import type { AuditSource } from "../../verify/audit-core.js";
import { visible } from "./names.js";

export interface FileName {
  /** The name that the caller gave, or else a phrase such as `earlier file 2`. */
  name: string;
  /** The same inside a sentence. */
  shown: string;
}

/** A `File` has a name. A path is not shortened, because its end tells the files of a folder apart. */
export function fileName(source: AuditSource | undefined, phrase: string): FileName {
  const name = (source as { name?: unknown } | undefined)?.name;
  if (typeof name !== "string" || name === "") return { name: phrase, shown: phrase };
  return { name, shown: `"${visible(name.normalize()).replaceAll('"', '\\"')}"` };
}

/** A file at the start of a sentence. */
export const subject = ({ shown }: FileName): string => shown.charAt(0).toUpperCase() + shown.slice(1);
