/** Decodes wire objects by their declarations in `crate/wire`, so that a new field needs no change here. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

const SOURCES = join(import.meta.dirname, "../../../crate/wire/src");
const INTEGERS = { u8: 1, u16: 2, u32: 4, u64: 8, u128: 16 };
const OPAQUE = { Bytes32: 32, Bytes24: 24, Address: 20, Signature: 64, SigningPublicKey: 33, HpkePublicKey: 33 };
const ALIASES = {
  VersionOne: "u8",
  PageVersion: "u8",
  Payload: "Bytes<>",
  ProviderEpoch: "u64",
  Verbs: "u16",
  HpkeCiphertext: "Bytes<>",
  LaneSet: "List<Bytes32,>",
};

/** The signing domain of each object that the provider signs. */
const DOMAINS = new Map([["HeadClaim", "remuda/head-claim/v1"]]);
const registry = readFileSync(join(SOURCES, "signed.rs"), "utf8");
for (const [, type, domain] of registry.matchAll(/(\w+) = "\w+", "([^"]+)", signature;/g))
  if (new RegExp(`^ +${type}\\.\\w*stream_id,$`, "m").test(registry)) DOMAINS.set(type, domain);

const declarations = new Map();
for (const file of readdirSync(SOURCES).filter((name) => name.endsWith(".rs"))) {
  const text = readFileSync(join(SOURCES, file), "utf8")
    .replace(/\/\/.*|#\[.*\]/g, "")
    .replace(/\{ bound::\w+ \}/g, "");
  for (const [, name, tagType, body] of text.matchAll(/! \{\s*pub \w+ (\w+)(?:: (\w+))? \{([^}]*)\}/g)) {
    const variants = [...body.matchAll(/(\w+)(?:\(\w+: (.+)\))? = (\d+),/g)];
    const fields = [...body.matchAll(/(\w+): (\w+(?:<.*>)?),/g)];
    declarations.set(
      name,
      tagType
        ? { tagType, variants: variants.map(([, name, type, tag]) => ({ name, type, tag: Number(tag) })) }
        : { fields: fields.map(([, name, type]) => ({ name, type })) },
    );
  }
}

export interface Field {
  /** `Type.field`. The value of an option adds `?`, and an element of a list `[]`. */
  path: string;
  shape: "integer" | "boolean" | "opaque" | "sized" | "option" | "list" | "union" | "signed";
  start: number;
  end: number;
  /** Of a list: where each element starts. */
  elements?: number[];
  /** Of a union: the encodings of its variants that have no content. */
  plain?: Buffer[];
  /** Of an object that the provider signs: its signing domain. */
  domain?: string;
  /** The object that the provider must sign again after a change of this field. */
  signed?: { domain: string; start: number; end: number };
}

export const integer = (value: bigint | number, size: number) =>
  Buffer.from(
    BigInt.asUintN(8 * size, BigInt(value))
      .toString(16)
      .padStart(2 * size, "0"),
    "hex",
  );

/** Every field of an encoded value. An object that another party has signed is one field, because the provider cannot change it. */
export function fieldsOf(rootType: string, bytes: Buffer): Field[] {
  const found: Field[] = [];
  let at = 0;
  const number = (size: number) => {
    at += size;
    return bytes.readUIntBE(at - size, size);
  };

  function read(declared: string, path: string) {
    const type = ALIASES[declared] ?? declared;
    const [, outer, inner] = /^(\w+)(?:<(\w*).*)?$/.exec(type);
    const [start, before] = [at, found.length];
    const add = (shape: Field["shape"], more = {}) => found.push({ path, shape, start, end: at, ...more });
    const skip = (size: number, shape: Field["shape"]) => {
      at += size;
      return add(shape);
    };
    if (declared === "Payload" && bytes.toString("latin1", at, at + 4) === "ERS1") {
      at += 4;
      return read("Erased", path);
    }
    if (type in INTEGERS) return skip(INTEGERS[type], "integer");
    if (type in OPAQUE) return skip(OPAQUE[type], "opaque");
    if (type === "bool") return skip(1, "boolean");
    if (outer === "Bytes" || outer === "Text") return skip(number(4), "sized");
    if (outer === "Option") {
      if (number(1) === 0) return 0;
      read(inner, `${path}?`);
      return add("option");
    }
    if (outer === "List") {
      const elements = [];
      for (let left = number(4); left > 0; left--) {
        elements.push(at);
        read(inner, `${path}[]`);
      }
      return add("list", { elements });
    }
    const { fields, variants, tagType } = declarations.get(type) ?? {};
    if (variants) {
      const tag = number(INTEGERS[tagType]);
      const variant = variants.find((it) => it.tag === tag);
      if (variant.type) read(variant.type, `${type}.${variant.name}`);
      const plain = variants.filter((it) => !it.type).map((it) => integer(it.tag, INTEGERS[tagType]));
      return plain.length > 0 ? add("union", { plain }) : 0;
    }
    if (!fields) throw new Error(`${path} has the type ${type}, whose layout is unknown`);
    for (const field of fields) read(field.type, `${type}.${field.name}`);
    // The signature of a run is that of a checkpoint, which the reader rebuilds from the other fields.
    if (fields.at(-1).type !== "Signature" || type === "OutlineRun") return 0;
    const [inside, domain] = [found.splice(before).slice(0, -1), DOMAINS.get(type)];
    for (const field of domain ? inside : []) {
      const path = field.path.startsWith(`${type}.`) ? field.path : `${type}:${field.path}`;
      found.push({ ...field, path, signed: { domain, start, end: at } });
    }
    return add("signed", { domain });
  }

  read(rootType, "");
  if (at !== bytes.length) throw new Error(`a ${rootType} of ${bytes.length} bytes ends after ${at}`);
  return found;
}

/** The name of every field that an answer of these types can have, down to objects that the provider cannot sign. */
export function declaredFields(types: string[], found = new Set<string>()) {
  for (const type of types.flatMap((it) => it.match(/\w+/g))) {
    const { fields, variants } = declarations.get(type) ?? {};
    if (fields?.at(-1).type === "Signature" && !DOMAINS.has(type)) continue;
    for (const { name } of fields ?? []) if (name !== "signature") found.add(`${type}.${name}`);
    declaredFields(
      (fields ?? variants ?? []).flatMap((it) => it.type ?? []),
      found,
    );
  }
  return found;
}
