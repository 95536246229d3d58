/** The stream set of the `tenants` fixtures. Each record is a batch, so a few records make a long history. */
import { streamSet } from "remuda/admin";

/** @type {(owner: Omit<import("remuda/admin").StreamSetOptions, "authors" | "config">) => import("remuda/admin").StreamSet} */
export const tenantSet = (owner) => streamSet({ ...owner, encrypted: false, config: { fastBatchMaxRecords: 1 } });
