/** Type tests that also hold across realms. Under jsdom, `instanceof` refuses the bytes that Node makes. */

const tagOf = (value: unknown): unknown => (value as Uint8Array | null)?.[Symbol.toStringTag];

export const isUint8Array = (value: unknown): value is Uint8Array =>
  ArrayBuffer.isView(value) && tagOf(value) === "Uint8Array";

export const isArrayBuffer = (value: unknown): value is ArrayBuffer => tagOf(value) === "ArrayBuffer";
