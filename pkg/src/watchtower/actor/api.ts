/** The functions of `remuda/watchtower/actor` over a way to load the WebAssembly. */
import type { Abortable } from "../../common/abort.js";
import { abortable } from "../../common/abort.js";
import { toBytes, toText } from "../../common/arguments.js";
import type { Use } from "../../common/lazy.js";
import type { KeyOptions, Profile, StoragePath } from "../../common/profile.js";
import type { MemberKey } from "../../keys/agreement.js";
import { storedMemberKey } from "../../keys/member-key.js";
import type { RecoveryModule } from "../recovery-api.js";
import { softwareX25519 } from "./account-key.js";
import { FeedActor } from "./actor.js";
import { Calls } from "./calls.js";
import { developmentWrap } from "./content-keys.js";
import type { ActorEvent } from "./events.js";
import { event } from "./events.js";
import type { FeedActorOptions, WrapContentKey } from "./types.js";

export interface ActorApi {
  /** Returns the calls of one stream's actor. It makes no call itself. Throws `client/invalid-argument`. */
  feedActor(options: FeedActorOptions): FeedActor;

  /**
   * Returns the stored X25519 key of a user, by default `default`, and makes it at the first call. In Node, pass `storage`.
   * It is the same key as `memberKey(user)` of `remuda`, so `signOut(user)` deletes it.
   *
   * Throws `client/key-store`, `client/key-not-kept`, `client/no-webcrypto`, `client/invalid-argument`, or a `store/…` code.
   */
  accountKey(user?: string, options?: KeyOptions): Promise<MemberKey>;

  /** Decodes one event from CBOR. Null if CIP-7 does not define it. Throws `actor/bad-answer` if it is malformed. */
  decodeEvent(bytes: Uint8Array, options?: Abortable): Promise<ActorEvent | null>;

  /**
   * Returns a `wrap` for development. It sends each content key to the development provider, which plays the committee.
   * Throws `client/invalid-argument` unless `endpoint` is on localhost.
   */
  developmentWrap(endpoint: string | URL): WrapContentKey;
}

/** Runs `open` with the databases that `storage` names. */
type WithStorage = (
  storage: StoragePath | undefined,
  open: (profile?: Profile) => Promise<MemberKey>,
) => Promise<MemberKey>;

export function actorApi(use: Use<RecoveryModule>, withStorage: WithStorage): ActorApi {
  return {
    feedActor: (options) => new FeedActor(new Calls(use, options), options),
    accountKey: (user = "default", options = {}) =>
      abortable(options, () =>
        withStorage(options.storage, (profile) =>
          storedMemberKey(toText(user, "user"), () => use(softwareX25519), { profile }),
        ),
      ),
    decodeEvent: (bytes, options) => use((wasm) => event(wasm.decodeCbor(toBytes(bytes, "bytes")), "event"), options),
    developmentWrap: (endpoint) => developmentWrap(use, endpoint),
  };
}
