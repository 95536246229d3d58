/** Finds the parts of a parsed Markdown text in its source. */
import type * as Md from "mdast";

export interface Span {
  from: number;
  to: number;
}

/** Text in which Markdown's inline syntax applies, and the block that has it. */
export interface Prose extends Span {
  block: Md.Paragraph | Md.Heading | Md.TableCell;
}

const NOT_PROSE = new Set(["inlineCode", "html", "link", "image", "verbatim"]);

/** `root` and every node below it. It does not recurse, so the nesting can have any depth. */
export function nodesOf(root: Md.Nodes): Md.Nodes[] {
  const nodes = [root];
  for (const node of nodes) if ("children" in node) for (const child of node.children) nodes.push(child);
  return nodes;
}

export const spanOf = ({ position }: Md.Nodes): Span => ({
  from: position?.start.offset ?? 0,
  to: position?.end.offset ?? 0,
});

/** The text outside code, HTML, links and images, in order. */
export function proseOf(tree: Md.Root): Prose[] {
  const prose: Prose[] = [];
  for (const block of nodesOf(tree)) {
    if (block.type !== "paragraph" && block.type !== "heading" && block.type !== "tableCell") continue;
    const gaps = nodesOf(block).flatMap((node) => (NOT_PROSE.has(node.type) ? spanOf(node) : []));
    let { from } = spanOf(block);
    for (const gap of gaps.sort(byStart)) {
      if (gap.from > from) prose.push({ block, from, to: gap.from });
      from = Math.max(from, gap.to);
    }
    prose.push({ block, from, to: spanOf(block).to });
  }
  return prose.sort(byStart);
}

/** Returns `source` with each of `spans` replaced. The spans must not overlap. */
export function replaceSpans<T extends Span>(
  source: string,
  spans: T[],
  replace: (text: string, span: T) => string,
): string {
  let [result, done] = ["", 0];
  for (const span of [...spans].sort(byStart)) {
    result += source.slice(done, span.from) + replace(source.slice(span.from, span.to), span);
    done = span.to;
  }
  return result + source.slice(done);
}

const byStart = (left: Span, right: Span): number => left.from - right.from;
