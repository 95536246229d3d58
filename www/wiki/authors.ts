/** Says who wrote a comment or an edit. Only the package's signatures count. A name in the document is a claim. */
import type { RemudaProvider } from "remuda/yjs";
import { element } from "../shared/dom.js";
import type { Directory } from "./directory.js";
import type { VerifiedNames } from "./verified-names.js";

export type Id = Parameters<RemudaProvider["authorOf"]>[0];

export interface Byline {
  name: string;
  /** Chooses the colour of the person's face. */
  key: string;
  /** A `vouched` name comes from a snapshot that other members signed. */
  standing: "verified" | "vouched" | "unverified";
  note: string;
}

export interface Claim {
  name: string;
  /** The member whom the content names, if it names one. */
  by?: string;
}

export class Authors {
  constructor(
    private readonly provider: Pick<RemudaProvider, "authorOf">,
    private readonly directory: Pick<Directory, "personOf" | "nameOf">,
    private readonly verified: Pick<VerifiedNames, "has" | "add">,
  ) {}

  /** The name is verified only if one person signed all of `ids`, and `claim` names nobody else. */
  of(ids: readonly Id[], { name, by }: Claim): Byline {
    const { provider, directory, verified } = this;
    const authors = ids.map((id) => provider.authorOf(id));
    const signers = authors.map((author) => author && directory.personOf(author.user));
    const [person] = signers;
    const isSole = signers.every((signer) => signer?.holderKey === person?.holderKey);
    if (!person || !isSole || (by !== undefined && !person.users?.includes(by))) {
      const other = by === undefined ? undefined : signers.find((signer) => signer && !signer.users?.includes(by));
      const note = other ? `not verified, added by ${directory.nameOf(other)}` : "not verified";
      return { name, key: "", standing: "unverified", note };
    }
    const vouchers = authors
      .flatMap((author) => author?.vouchedBy ?? [])
      .filter((user) => !person.users?.includes(user));
    const known = { name: directory.nameOf(person), key: person.holderKey };
    if (vouchers.length === 0) verified.add(ids, person.holderKey);
    if (vouchers.length === 0 || verified.has(ids, person.holderKey))
      return { ...known, standing: "verified", note: "verified" };
    const names = vouchers
      .map((user) => directory.personOf(user))
      .map((it) => (it ? directory.nameOf(it) : "a former member"));
    return { ...known, standing: "vouched", note: `according to ${[...new Set(names)].join(", ")}` };
  }
}

/** `bdi` keeps a right-to-left name from reordering its note. */
export const byline = ({ name, standing, note }: Byline): HTMLElement =>
  element(
    "span",
    { class: "byline", "data-standing": standing },
    element("bdi", {}, name),
    " ",
    element("small", {}, note),
  );
