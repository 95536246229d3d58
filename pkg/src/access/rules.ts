/** Who judges the replies of an access endpoint: the worker, or the page before it has one. */
import type { AccessReply, Admission, ReplyVerdict } from "../cbqs/access-rules.js";
import type { Port } from "../cbqs/page/port.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import { RemudaError } from "../common/error.js";
import { admit, classify, continuesSignIn } from "./first-rules.js";
import type { AccessAnswer } from "./types.js";

export interface Rules {
  classify(reply: AccessReply): ReplyVerdict | Promise<ReplyVerdict>;
  admit(stored: AccessAnswer, fresh: AccessAnswer): Admission | undefined | Promise<Admission>;
  continuesSignIn(stored: AccessAnswer, fresh: AccessAnswer): boolean | Promise<boolean>;
}

export const FIRST_RULES: Rules = { classify, admit, continuesSignIn };

export function rulesOf(client: () => Promise<Remuda>): Rules {
  const port = async (): Promise<Port<"classifyReply" | "admitAnswer" | "isAuthor">> => (await client()).port;
  return {
    classify: async (reply) => (await port()).call("classifyReply", [reply]),
    admit: async (stored, fresh) => (await port()).call("admitAnswer", [stored, fresh]),
    continuesSignIn: async (stored, fresh) => (await port()).call("isAuthor", [stored, fresh]),
  };
}

/** For an answer that lacks the newest known data key. A removed member may hold an older key. */
export function rolledBack(): RemudaError {
  const meaning =
    "The stream is back at an earlier key, as after a restore. Its owner must run `remuda stream recover`.";
  return new RemudaError({ code: "client/stream-rolled-back", remedy: "surface", meaning });
}
