/** The key under which a page encrypts its last edits while it unloads. */
import { bytesToHex } from "../common/hex.js";
import { TAB_KEY } from "../keys/document-rows.js";
import { transferKey } from "../keys/member-vault.js";
import { type Wrapped, wrap } from "../keys/wrapping.js";
import { encryptNow } from "./encrypt-now.js";
import { type Encrypter, joinWrapped, PURPOSE } from "./rescued-edits.js";

/** The browser's own key works only asynchronously. It therefore wraps this one in advance, and the edits carry the result. */
export class RescueKey implements Encrypter {
  readonly #secret = crypto.getRandomValues(new Uint8Array(32));
  #wrapped: string | undefined;

  /** Throws `client/key-store` or `client/key-not-kept`. */
  async prepare(): Promise<void> {
    this.#wrapped = bytesToHex(joinWrapped(await wrap(await transferKey(), this.#secret, PURPOSE)));
  }

  encrypt(update: Uint8Array): { key: string; content: Wrapped } {
    return { key: this.#wrapped ?? this.#leaveInTab(), content: encryptNow(this.#secret, update, PURPOSE) };
  }

  /** The page unloads before IndexedDB has answered. The key then lasts as long as the tab, whose next page reads it. */
  #leaveInTab(): string {
    const name = TAB_KEY + crypto.randomUUID();
    sessionStorage.setItem(name, bytesToHex(this.#secret));
    return name;
  }
}
