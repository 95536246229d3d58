/** The anchors by which links name the headings of a page. */
import GithubSlugger from "github-slugger";

/** Follows GitHub's rules, which number repeated headings. */
export function anchorsOf(headings: string[]): string[] {
  const slugger = new GithubSlugger();
  return headings.map((heading) => slugger.slug(heading));
}
