/** JSON that arrives as it was given. `JSON.stringify` alone turns a `Map` into `{}`, and `NaN` into null. */

/**
 * As `JSON.stringify`, but it throws a `TypeError` for a part that JSON would lose.
 * An undefined property is left out, and a value with `toJSON`, such as a `Date`, becomes its result.
 */
export function toExactJson(data: unknown): string {
  const text: string | undefined = JSON.stringify(data, refuseLoss);
  if (text === undefined) throw new TypeError(`JSON has no ${typeof data}`);
  return text;
}

/** A replacer of `JSON.stringify`. `value` is the result of `toJSON`, if the part has that method. */
function refuseLoss(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const lost = lossOf(this[key], value, Array.isArray(this));
  if (!lost) return value;
  const place = key === "" ? "" : ` at ${JSON.stringify(key)}`;
  throw new TypeError(`JSON has no ${lost}${place}; convert it to text, a number, an array or a plain object`);
}

/** The name of the part, if JSON would lose it. */
function lossOf(given: unknown, value: unknown, isInArray: boolean): string | false {
  // A `Buffer` has a `toJSON`, whose result is no bytes.
  if (ArrayBuffer.isView(given)) return "bytes";
  if (value === null) return tagOf(given) === "Date" && "invalid Date";
  if (typeof value === "number") return !Number.isFinite(value) && String(value);
  if (typeof value === "function" || typeof value === "symbol") return typeof value;
  if (value === undefined) return isInArray && "undefined";
  if (typeof value !== "object") return false;
  const tag = tagOf(value);
  return tag !== "Object" && tag !== "Array" && tag;
}

/** Unlike `instanceof`, it also knows the values of another frame. */
function tagOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}
