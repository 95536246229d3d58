/** The chats that both sides write and read. */
import { range } from "../e2e/pages/breadth/workload.js";

/** A small `REMUDA_SCALE` checks the benchmark itself. */
const scaled = (count: number): number => Math.max(2, Math.round(count * Number(process.env.REMUDA_SCALE ?? 1)));

export const ROUNDS = Number(process.env.REMUDA_ROUNDS ?? 3);
export const BURST = scaled(1_000);
export const AUTHORS = ["ada", "ben", "cy"] as const;
export type Author = (typeof AUTHORS)[number];

/** Sets of equal chats, which are written before the measurements. */
export const HISTORIES = {
  short: { chats: scaled(100), messages: 20, perTurn: 2 },
  long: { chats: 1, messages: scaled(5_000), perTurn: 5 },
  live: { chats: scaled(100), messages: 1, perTurn: 1 },
  empty: { chats: ROUNDS, messages: 0, perTurn: 1 },
};
export type History = keyof typeof HISTORIES;

export interface Message {
  number: number;
  text: string;
}

export function messagesFrom(first: number, count: number): Message[] {
  const numbers = range(count).map((index) => first + index);
  return numbers.map((number) => ({
    number,
    text: `Line ${number} of an ordinary chat, of an ordinary length for one.`,
  }));
}

/** The authors take turns. `author` is an index of `AUTHORS`. */
export function* turnsOf(history: History): Generator<{ author: number; first: number; messages: Message[] }> {
  const { messages: total, perTurn } = HISTORIES[history];
  for (let first = 0; first < total; first += perTurn) {
    const author = (first / perTurn) % AUTHORS.length;
    yield { author, first, messages: messagesFrom(first, Math.min(perTurn, total - first)) };
  }
}
