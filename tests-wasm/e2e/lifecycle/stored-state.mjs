/** Finds the kinds of stored state in the source code. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

const ROOT = join(import.meta.dirname, "../../..");
const read = (path) => readFileSync(join(ROOT, path), "utf8");
const matches = (text, pattern) => Array.from(text.matchAll(pattern), ([, name]) => name);

/** A name that is no literal shows as its expression, which no row has. */
function tables(crate) {
  const files = readdirSync(join(ROOT, "crate", crate, "src"), { recursive: true });
  return files
    .filter((file) => file.endsWith(".rs") && file !== "table.rs")
    .flatMap((file) => matches(read(`crate/${crate}/src/${file}`), /\b(?:Table|Cell|Blobs)::new\(\s*"?([^")]*)/g));
}

function fields(file, type) {
  return matches(
    new RegExp(`interface ${type} .*?\\n}`, "s").exec(read(`pkg/src/admin/state/${file}`))[0],
    /^ {2}(\w+)\??:/gm,
  );
}

/** Each is "place name". */
export function declaredState() {
  const places = {
    broker: tables("broker"),
    provider: tables("provider"),
    owner: [
      ...fields("state.ts", "StreamState"),
      ...fields("erasures.ts", "Erasures"),
      ...fields("names.ts", "NameState"),
    ],
    client: matches(read("crate/web/src/database/schema.rs"), /const \w+: &str = "(.*)"/g),
    wiki: ["page-index.ts", "transfer/interruption.ts"].flatMap((file) =>
      JSON.parse(/const STORES = (.*);/.exec(read(`www/wiki/${file}`))[1]),
    ),
  };
  return new Set(Object.entries(places).flatMap(([place, names]) => names.map((name) => `${place} ${name}`)));
}

export function coveredState() {
  const lines = readFileSync(join(import.meta.dirname, "stored-state.tsv"), "utf8").split("\n");
  return lines
    .filter((line) => line && !line.startsWith("#"))
    .map((line) => line.split("\t"))
    .flatMap(([place, names, cover, reason]) =>
      names.split(" ").map((it) => ({ name: `${place} ${it}`, cover, reason })),
    );
}
