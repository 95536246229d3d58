/** The page's one place for errors and remarks. */
import { byTestId, say } from "../shared/dom.js";

export function notice(text: string | null): void {
  const where = byTestId("notice");
  where.hidden = text === null;
  say(where, text ?? "");
  if (text !== null) where.scrollIntoView({ block: "nearest" });
}

/** An error's cause, without the general sentence that all argument errors share. */
export function reason(thrown: unknown): string {
  const { code, details, message } = Object(thrown);
  return (code === "client/invalid-argument" && details) || message || String(thrown);
}

export const reportFailure =
  (what: string) =>
  (thrown: unknown): void =>
    notice(`${what}: ${reason(thrown)}`);
