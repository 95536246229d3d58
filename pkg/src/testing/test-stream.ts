/** Streams with users and rights, made and served by the production code of `remuda/admin`. */
import type { Admission, CreateStreamOptions, OwnerOptions, StreamAdmin } from "../admin.js";
import { accessHandler, createStream } from "../admin.js";
import { invalid } from "../common/arguments.js";
import type { AccessServer } from "./access-server.js";

/** What a user may do: what `authorize` would return, without the name. `{}` is an editor. */
export type UserRights = Omit<Admission, "user">;

/** The options of `createStream` in `remuda/admin`, without those of the owner. */
export interface TestStreamOptions extends Omit<CreateStreamOptions, Exclude<keyof OwnerOptions, "authors">> {
  /** Who is admitted, by name. Any other token gets `client/access-denied`. */
  users: Readonly<Record<string, UserRights>>;
}

/** A stream on a test provider, with an access endpoint of its own. */
export interface TestStream {
  /** Pass it to `connect`, with a user's name as `token`. */
  readonly url: string;
  /** The owner's handle, for instance for `removeMember`. */
  readonly admin: StreamAdmin;
  /** A change applies to the user's next `connect` or `renew`. */
  readonly users: Map<string, UserRights>;
}

export async function createTestStream(
  owner: OwnerOptions,
  server: AccessServer,
  options: TestStreamOptions,
): Promise<TestStream> {
  const given = options?.users;
  if (typeof given !== "object" || given === null || Symbol.iterator in given)
    throw invalid("users", "rights by name, such as `{ alice: {} }`", given);
  const users = new Map(Object.entries(given));
  const admin = await createStream({ ...options, ...owner });
  const authorize = (request: Request): Admission | null => {
    const user = request.headers.get("authorization")?.replace(/^Bearer /, "") ?? "";
    const rights = users.get(user);
    return rights ? { ...rights, user } : null;
  };
  return { url: await server.add(accessHandler({ stream: admin, authorize })), admin, users };
}
