/**
 * A page needs these parts of its own grant before any WebAssembly has loaded. They lie at fixed offsets of
 * `StreamGrantV1`, here in hexadecimal digits. No verdict may depend on their being signed.
 */

/** The stream, the generation and the nonce. The endpoint recognises a member by them. */
export const renewalTagOf = (grant: string): string => grant.slice(82, 226);

/** The authorization generation. A later one sorts after an earlier one. */
export const generationOf = (grant: string): string => grant.slice(146, 162);

export const holderKeyOf = (grant: string): string => grant.slice(228, 292);

/** The keys, verbs and scopes. A renewal with the same rights keeps them. */
export const termsOf = (grant: string): string => grant.slice(226, -200);

/** The owner's time when it issued the grant. */
export const issuedAtMs = (grant: string): number => Number(`0x${grant.slice(-200, -184)}`);
