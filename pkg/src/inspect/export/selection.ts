/** Checks the options of an export, and turns them into its header. */

import { termsOf } from "../../access/succession/terms.js";
import type { Predecessor, Redirection } from "../../access/types.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import { invalid, isName, toId, toOptions } from "../../common/arguments.js";
import { RemudaError } from "../../common/error.js";
import { describeRead, readNode } from "../../verify/chain-node.js";
import { withVerifier } from "../../verify/load.js";
import { lanesOf } from "../../yjs/lanes.js";
import { areLabels, type Header, MAX_HEADER_BYTES, MAX_LANES, maxNames, utf8 } from "./format.js";
import { idOfName, type LaneName, type LaneNames } from "./lane-names.js";
import type { ExportOptions } from "./types.js";

function toMs(date: Date | undefined, name: string): number | undefined {
  if (date !== undefined && !(date?.getTime?.() >= 0)) throw invalid(name, "a valid Date after 1970", date);
  return date?.getTime();
}

const isList = (value: unknown): boolean => Array.isArray(value) && value.every((it) => it && typeof it === "string");

/** A client without the owner's facts trusts its chain node, and so does its export. */
async function signerOf({ session }: Remuda, signal?: AbortSignal): Promise<Pick<Header, "providerKey" | "isFast">> {
  const { facts, context, streamId: stream, nodes, readChain } = session;
  if (facts) return { providerKey: facts.providerKey, isFast: facts.class === "fast" };
  const read = await readNode(readChain ?? nodes[0] ?? "", stream, null, signal);
  const record = read && (await withVerifier((verifier) => describeRead(verifier, read, { context, stream })));
  if (record?.providerKey) return { providerKey: record.providerKey, isFast: record.isFast === true };
  const meaning = "The stream's record could not be read. Check the node's address.";
  throw new RemudaError({ code: "verify/key-unresolved", remedy: "retry", meaning });
}

export async function headerOf(remuda: Remuda, options: ExportOptions): Promise<{ header: Header; chosen: LaneNames }> {
  if (!remuda?.session) throw invalid("remuda", "the result of `await connect(…)`", remuda);
  const {
    lanes = [],
    documents = [],
    names = [],
    from,
    after,
    to,
    files = false,
    allowUnused = false,
    labels,
    write,
    yjs,
    signal,
    ...others
  } = toOptions(options);
  // A misspelt date would disclose more than was meant.
  for (const name of Object.keys(others))
    throw invalid(
      "each option",
      "lanes, documents, names, from, after, to, files, allowUnused, labels, yjs, write or signal",
      name,
    );
  if (typeof write !== "function") throw invalid("write", "a function that takes the file's bytes", write);
  if (typeof files !== "boolean") throw invalid("files", "true or false", files);
  if (typeof allowUnused !== "boolean") throw invalid("allowUnused", "true or false", allowUnused);
  if (lanes !== "all" && !isList(lanes)) throw invalid("lanes", 'a list of names or ids, or "all"', lanes);
  if (!isList(documents)) throw invalid("documents", "a list of names", documents);
  if (!isList(names) || !names.every(isName)) throw invalid("names", "a list of lane names", names);
  if (names.length > 0 && lanes !== "all") throw invalid("names", 'left out unless `lanes` is "all"', names);
  if (!areLabels(labels)) throw invalid("labels", "an object of strings", labels);
  if (after !== undefined && from !== undefined) throw invalid("from", "left out with `after`", from);
  const listed = lanes === "all" ? names : lanes;
  const count = listed.length + documents.length;
  if (lanes !== "all" && (count === 0 || count > MAX_LANES))
    throw invalid("lanes", `1 to ${MAX_LANES} lanes and documents, or "all"`, count);
  const [fromMs, endMs] = [toMs(from, "from"), toMs(to, "to")];
  if (endMs !== undefined && endMs <= (fromMs ?? 0)) throw invalid("to", "after `from`", to?.toISOString());

  const { context, streamId, isEncrypted, authors } = remuda.session;
  const redirection = remuda.session.redirection as Redirection | undefined;
  const predecessors = redirection?.predecessors ?? [];
  if (count > maxNames(predecessors)) throw invalid("names and documents", `at most ${maxNames(predecessors)}`, count);
  const chosen = new Map<string, LaneName>();
  for (const name of listed)
    chosen.set(isName(name) ? await remuda.lane(name) : toId(name, "lanes"), { name, isDocument: false });
  for (const name of documents) chosen.set((await lanesOf(remuda, name)).document, { name, isDocument: true });
  const { authority, isStrict } = (await authors?.source.current()) ?? {};
  const header: Header = {
    context,
    streamId,
    ...(await signerOf(remuda, signal)),
    authority,
    erasureKey: authority ? undefined : remuda.session.authority,
    isEncrypted,
    isStrict,
    lanes: lanes === "all" ? lanes : [...chosen.keys()],
    ...(await nameFields(streamId, predecessors, chosen)),
    terms: termsOf(isStrict === true, redirection),
    // A title that was cut inside an emoji is not valid Unicode, which the header must be.
    labels:
      labels &&
      Object.fromEntries(Object.entries(labels).map(([id, text]) => [id, text.replace(/\p{Cs}/gu, "\ufffd")])),
    fromMs,
    toMs: endMs,
    hasFiles: files,
  };
  const { length } = utf8(JSON.stringify(header));
  if (length > MAX_HEADER_BYTES) throw invalid("the names and labels", `at most ${MAX_HEADER_BYTES} bytes`, length);
  return { header, chosen };
}

/** Leaves out a name that an auditor could not derive, such as a lane's id. */
async function nameFields(
  streamId: string,
  predecessors: Predecessor[],
  chosen: LaneNames,
): Promise<Pick<Header, "names" | "copiedNames" | "moreNames">> {
  const names: Header["names"] = {};
  const copiedNames: Header["names"] = {};
  const moreNames: Header["names"] = {};
  for (const [index, [lane, named]] of [...chosen].entries()) {
    const isOriginal = lane === (await idOfName(streamId, [], named));
    if (!isOriginal && lane !== (await idOfName(streamId, predecessors, named))) continue;
    if (index >= MAX_LANES) moreNames[lane] = named.name;
    else if (isOriginal) names[lane] = named.name;
    else copiedNames[lane] = named.name;
  }
  return { names, ...(predecessors.length > 0 && { copiedNames }), ...(chosen.size > MAX_LANES && { moreNames }) };
}
