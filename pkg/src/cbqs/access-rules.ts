/** The values that `remuda::access::rules` takes and gives. That module explains them. */

export interface AccessReply {
  status: number;
  isHtml: boolean;
  body: Record<string, unknown> | null;
  /** Present if the reply comes from the target of a redirect. */
  redirect?: { address: string; page: string; isTokenKnown: boolean } | undefined;
  isCheck: boolean;
  isLocal: boolean;
}

export interface ReplyVerdict {
  kind: "answer" | "signed-out" | "redirected" | "forbidden" | "deleted" | "outage" | "invalid" | "private-node";
  wrongMember?: string | null;
}

export type Admission =
  "same-rights" | "new-rights" | "fewer-rights" | "earlier-grant" | "rolled-back" | "other-user" | "other-stream";
