/** `structuredClone`, with a shortcut for plain data. Node 20 sends each value through a message port, which is slow. */
export function clone<T>(value: T): T {
  if (value === null || (typeof value !== "object" && typeof value !== "function" && typeof value !== "symbol"))
    return value;
  if (value instanceof Uint8Array) return new Uint8Array(value) as T;
  // Neither can change, so realms may share them.
  if (value instanceof WebAssembly.Module || value instanceof CryptoKey) return value;
  if (Array.isArray(value)) return value.map(clone) as T;
  if (Object.getPrototypeOf(value) !== Object.prototype) return structuredClone(value);
  const copy = {} as T;
  for (const name of Object.keys(value)) copy[name] = clone(value[name]);
  return copy;
}
