// @ts-check
// Reads and writes the parts of a WebAssembly module that the other files change.

const HEADER_BYTES = 8;
const [CUSTOM, CODE, DATA] = [0, 10, 11];
const FUNCTION_NAMES = 1;
const I32_CONST = 0x41;

/**
 * @typedef {{ index: number, name: string, body: Buffer }} Func
 * @typedef {{ address: number, bytes: Buffer }} Segment
 * @typedef {{ id: number, bytes: Buffer }} Section
 * @typedef {{ header: Buffer, sections: Section[], functions: Func[], segments: Segment[] }} Module
 */

class Reader {
  at = 0;

  /** @param {Buffer} bytes */
  constructor(bytes) {
    this.bytes = bytes;
  }

  /** Reads a LEB128 number that is not negative. */
  number() {
    for (let [value, factor] = [0, 1]; ; factor *= 128) {
      const byte = this.bytes.readUInt8(this.at++);
      value += (byte & 127) * factor;
      if (byte < 128) return value;
    }
  }

  sized() {
    const length = this.number();
    this.at += length;
    return this.bytes.subarray(this.at - length, this.at);
  }

  /** @type {<T>(element: () => T) => T[]} */
  list(element) {
    return Array.from({ length: this.number() }, element);
  }

  /** @returns {Section[]} */
  sections() {
    const sections = [];
    while (this.at < this.bytes.length) sections.push({ id: this.number(), bytes: this.sized() });
    return sections;
  }
}

/** @type {(value: number) => Buffer} */
const number = (value) =>
  value < 128 ? Buffer.of(value) : Buffer.concat([Buffer.of((value & 127) | 128), number(value >>> 7)]);
/** @type {(bytes: Buffer) => Buffer} */
const sized = (bytes) => Buffer.concat([number(bytes.length), bytes]);
/** @type {(elements: Buffer[]) => Buffer} */
const list = (elements) => Buffer.concat([number(elements.length), ...elements]);
/** @type {(section: Section) => Buffer} */
const section = ({ id, bytes }) => Buffer.concat([number(id), sized(bytes)]);
/** @type {(section: Section) => boolean} */
const isNames = ({ id, bytes }) => id === CUSTOM && `${new Reader(bytes).sized()}` === "name";

/** @type {(sections: Section[], isWanted: (section: Section) => boolean) => Reader} */
function readerOf(sections, isWanted) {
  const found = sections.find(isWanted);
  if (!found) throw new Error("The module lacks its code, its data or the names of its functions.");
  return new Reader(found.bytes);
}

/** The segments share their bytes with the module. @type {(bytes: Buffer) => Module} */
export function readModule(bytes) {
  const sections = new Reader(bytes.subarray(HEADER_BYTES)).sections();
  const [code, data] = [readerOf(sections, ({ id }) => id === CODE), readerOf(sections, ({ id }) => id === DATA)];
  const subsections = readerOf(sections, isNames);
  subsections.sized();
  const named = readerOf(subsections.sections(), ({ id }) => id === FUNCTION_NAMES);
  const names = new Map(named.list(() => /** @type {const} */ ([named.number(), `${named.sized()}`])));
  const bodies = code.list(() => code.sized());
  // Imported functions have the first indexes.
  const imports = WebAssembly.Module.imports(new WebAssembly.Module(bytes)).filter(
    (it) => it.kind === "function",
  ).length;
  const functions = bodies.map((body, at) => ({ index: imports + at, name: names.get(imports + at) ?? "", body }));
  const segments = data.list(() => {
    if (data.number() !== 0 || data.number() !== I32_CONST) throw new Error("A data segment has no fixed address.");
    const address = data.number();
    data.number();
    return { address, bytes: data.sized() };
  });
  return { header: bytes.subarray(0, HEADER_BYTES), sections, functions, segments };
}

/** @type {(module: Module) => Buffer} */
export function writeModule({ header, sections, functions }) {
  const names = list(functions.map(({ index, name }) => Buffer.concat([number(index), sized(Buffer.from(name))])));
  /** @type {(old: Section) => Buffer} */
  const bytesOf = (old) => {
    if (old.id === CODE) return list(functions.map(({ body }) => sized(body)));
    if (!isNames(old)) return old.bytes;
    return Buffer.concat([sized(Buffer.from("name")), section({ id: FUNCTION_NAMES, bytes: names })]);
  };
  return Buffer.concat([header, ...sections.map((old) => section({ id: old.id, bytes: bytesOf(old) }))]);
}
