/** Checks the positions that an application passes. */
import { RemudaError } from "../../common/error.js";
import type { ReadPlan } from "../reader-types.js";
import { type Lineage, POSITION, recordPosition } from "./position.js";

/** The start of a subscription that reads after a position. */
export const NEAR_END = { last: 16 };

function refuse(details: string): never {
  throw RemudaError.client("client/invalid-argument", details);
}

/** The position of a message's own record, in today's form. */
export function toPosition(name: string, value: unknown, lineage: Lineage): string {
  if (typeof value !== "string" || !POSITION.test(value))
    refuse(`\`${name}\` is not the \`position\` of a message or a change`);
  return lineage.currentForm?.(recordPosition(value)) ?? recordPosition(value);
}

/** An `after` that is no position is an item number, which the subscription checks. */
export function toRange(
  { from, after, through }: Record<"from" | "after" | "through", unknown>,
  lineage: Lineage,
): Pick<ReadPlan, "position" | "through"> {
  const check = (name: string, value: unknown): string => toPosition(name, value, lineage);
  const isPosition = typeof after === "string" && !/^\d{1,20}$/.test(after);
  if (isPosition && from !== undefined && from !== "start") refuse("leave out `from` when `after` is a position");
  if (through === "now" && from === "now") refuse('`from` and `through` cannot both be "now"');
  const position = isPosition ? check("after", after) : undefined;
  if (through === undefined || through === "now") return { position, through };
  return { position, through: through === null ? "nothing" : check("through", through) };
}
