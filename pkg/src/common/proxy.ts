/** Lets objects with private fields work inside a `Proxy`, which frameworks put around their state. */

/** Its value is a function, because a framework wraps every object that it reads through its proxy. */
const TARGET = Symbol();
const prepared = new WeakSet<object>();

type Member = (...args: unknown[]) => unknown;
type Wrappable = { [TARGET]?: () => object };

/** Call it in a constructor. The methods and getters of the object then run on the object itself, whatever wraps it. */
export function allowProxy(object: object): void {
  Object.defineProperty(object, TARGET, { value: () => object });
  const own: object = Object.getPrototypeOf(object);
  if (prepared.has(own)) return;
  prepared.add(own);
  const onTarget = (member: Member): Member =>
    function (this: Wrappable, ...args) {
      return member.apply(this[TARGET]?.() ?? this, args);
    };
  const members: PropertyDescriptorMap = {};
  // A test environment may have its `EventTarget` from another realm, whose `Object` is not ours.
  for (let from = own; Object.getPrototypeOf(from); from = Object.getPrototypeOf(from)) {
    for (const name of Reflect.ownKeys(from)) {
      const member = Object.getOwnPropertyDescriptor(from, name) as Record<string, Member>;
      for (const part of ["value", "get"]) if (member[part]?.call) member[part] = onTarget(member[part]);
      if (name !== "constructor" && !Object.hasOwn(members, name)) members[name] = member;
    }
  }
  // Vue does not wrap an object that has a tag. It would otherwise wrap the Yjs documents in it too.
  members[Symbol.toStringTag] ??= { value: "Remuda", configurable: true };
  Object.defineProperties(own, members);
}
