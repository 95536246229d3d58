/** Stands in for an object that is costly to make. `make` runs only when a caller needs more than the `known` members. */
export function deferred<T extends object>(known: Partial<T>, make: () => T): T {
  let made: T | undefined;
  const whole = (): T => {
    made ??= make();
    return made;
  };
  return new Proxy(known as T, {
    get(target, name) {
      if (Object.hasOwn(target, name)) return Reflect.get(target, name);
      // A promise looks for `then` in the value that it resolves to.
      if (name === "then") return undefined;
      const member: unknown = Reflect.get(whole(), name);
      return typeof member === "function" && name !== "constructor" ? member.bind(whole()) : member;
    },
    getPrototypeOf: () => Object.getPrototypeOf(whole()),
  });
}
