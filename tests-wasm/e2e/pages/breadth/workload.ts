/** The messages that the benchmark writes. */

export const range = (count: number): number[] => Array.from({ length: count }, (_, index) => index);

/** A message of about 80 bytes. No two are equal. */
export const chatLine = (): string => `${Math.random()} An ordinary line of a chat, of an ordinary length for one.`;

/** An outbox holds 1,024 appends. */
const BURST = 1_000;

/** `count` messages, in groups that fit into an outbox. */
export const bursts = (count: number): string[][] =>
  range(Math.ceil(count / BURST)).map((index) => range(Math.min(BURST, count - index * BURST)).map(chatLine));
