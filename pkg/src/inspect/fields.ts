/** Lists the fields of an item for people. The `text` of a description has them in Rust's debug notation. */

/** One value of a described item. */
export interface Field {
  /** The names from the item down to the field. The entries of a list are numbered from 1. */
  path: string[];
  value: string;
}

const LINE = /^(?:(\w+): )?(.*?),?$/;

/** `ScopedProofs` becomes "scoped proofs". */
const spaced = (name: string): string => name.replace(/(?<=[a-z\d])(?=[A-Z])/g, " ").toLowerCase();

function plainValue(written: string): string {
  const inner = /^[A-Z]\w*\((.*)\)$/.exec(written)?.[1];
  if (inner !== undefined) return plainValue(inner);
  if (/^[A-Z][a-z]\w*$/.test(written)) return spaced(written);
  return (
    new Map(Object.entries({ "[]": "none", true: "yes", false: "no" })).get(written) ??
    written.replace(/^"(.*)"$/, "$1")
  );
}

/** The fields in the `text` of a description. */
export function fieldsOf(text: string): Field[] {
  const fields: Field[] = [];
  const open: { path: string[]; entries: number | null }[] = [];
  for (const line of text.split("\n")) {
    const [, name, written = ""] = LINE.exec(line.trim()) ?? [];
    if (/^[)\]}]$/.test(written)) {
      open.pop();
      continue;
    }
    const outer = open.at(-1) ?? { path: [], entries: null };
    const step = name ?? (outer.entries === null ? [] : String(++outer.entries));
    const path = outer.path.concat(step);
    if (/[([{]$/.test(written)) open.push({ path, entries: written === "[" ? 0 : null });
    else fields.push({ path, value: plainValue(written) });
  }
  return fields;
}

/** A field in milliseconds since 1970 also gets its date. */
function withDate(name: string | undefined, value: string): string {
  const isTime = /(_at|_after|_before|as_of)_ms$/.test(name ?? "") && /^[1-9]\d{0,14}$/.test(value);
  return isTime ? `${value}, ${new Date(Number(value)).toISOString()}` : value;
}

/** The `text` of a description with one field a line, indented below the names of the parts that hold it. */
export function fieldLines(text: string): string {
  let before: string[] = [];
  const lines = fieldsOf(text).flatMap(({ path, value }) => {
    const differs = path.findIndex((name, depth) => name !== before[depth]);
    const from = differs < 0 ? Math.max(path.length - 1, 0) : differs;
    before = path;
    const names = path.map((name, depth) => `${"  ".repeat(depth)}${name.replaceAll("_", " ")}`).slice(from);
    return [...names.slice(0, -1), [...names.slice(-1), withDate(path.at(-1), value)].join(": ")];
  });
  return lines.join("\n");
}
