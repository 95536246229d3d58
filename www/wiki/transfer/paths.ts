/** File names and relative paths in a folder or zip. Paths use `/` and have none at either end. */

const MAX_NAME_BYTES = 100;
/** Windows cannot create these, and an import skips the last two. */
const RESERVED = /^((con|prn|aux|nul|com\d|lpt\d)(\.|$)|__MACOSX$|node_modules$)/i;

export const MARKDOWN = /\.(md|markdown|mdown|mkdown|mdwn|mkdn?|mdx|[rq]md|txt)$/i;
/** Such a file is an attachment if a Markdown page links to it, and otherwise a page. */
export const PLAIN_TEXT = /\.txt$/i;
/** The other formats in which a GitHub wiki stores pages. */
export const OTHER_MARKUP = /\.(adoc|asciidoc|creole|mediawiki|org|pod|rdoc|re?st|textile|wiki)$/i;

/** A tool's folder has a name such as `.git` or `.Trashes`. A folder such as `.NET` holds pages. */
const TOOL_FOLDER = /\.(?:[a-z\d_][\w.-]*|Trash[^/]*|Spotlight-V100|Apple\w+|TemporaryItems|Rproj\.user)(?=\/)/;
/** A Markdown file such as `.NET.md` is a page, unless macOS or an editor wrote it. */
const DOT_FILE = /\.(?:[_#~][^/]*|(?![^/]*\.(?:md|MD|markdown)$)[^/]*)$/;
/** Files that belong to tools, not to the documents. */
export const HIDDEN = new RegExp(
  `^(.*?/)?(${TOOL_FOLDER.source}|${DOT_FILE.source}|(?:__MACOSX|node_modules|Thumbs\\.db|desktop\\.ini)(?=/|$))`,
);

/** A file that an author uploaded to GitBook or Azure DevOps. Both store those in a hidden folder. */
export const UPLOAD = /(^|\/)\.(gitbook\/assets|attachments)\/(.*\/)?[^./][^/]*$/;

export const folderOf = (path: string): string => path.slice(0, Math.max(0, path.lastIndexOf("/")));
export const nameOf = (path: string): string => path.slice(path.lastIndexOf("/") + 1);
export const withoutExtension = (path: string): string => path.replace(/(?<=[^/])\.\w+$/, "");

/** The form in which file systems that ignore case and Unicode composition compare names. */
export const folded = (path: string): string => path.normalize("NFC").toLowerCase();

/** Joins paths and resolves `.` and `..`. A result above the root starts with `..`. */
export function join(...paths: string[]): string {
  const parts: string[] = [];
  for (const part of paths.join("/").split(/[/\\]/)) {
    if (part === ".." && (parts.at(-1) ?? "..") !== "..") parts.pop();
    else if (part && part !== ".") parts.push(part);
  }
  return parts.join("/");
}

/** The address with which the file `from` links to the file `to`. */
export function relativeAddress(from: string, to: string): string {
  const [source, target] = [from.split("/").slice(0, -1), to.split("/")];
  let shared = 0;
  while (shared < source.length && source[shared] === target[shared]) shared++;
  const path = "../".repeat(source.length - shared) + target.slice(shared).join("/");
  return path.replace(/[%#\s]/g, encodeURIComponent);
}

/** As `relativeAddress`, for names that can also have a `?` or a `:`. */
export const addressBetween = (from: string, to: string): string =>
  relativeAddress(from, to).replace(/[?:]/g, encodeURIComponent);

/** A name for a title that is valid on Windows, macOS and Linux, and is neither hidden nor a path. */
export function fileName(title: string): string {
  const plain = title.normalize("NFC").replace(/[<>:"/\\|?*\p{Cc}\p{Cs}\u202a-\u202e\u2066-\u2069]/gu, "-");
  const { read } = new TextEncoder().encodeInto(plain, new Uint8Array(MAX_NAME_BYTES));
  const name = plain.slice(0, read).replace(/^[\s.]+|[\s.]+$/g, "") || "Untitled";
  return RESERVED.test(name) ? `_${name}` : name;
}

/** As `fileName`, but a long name keeps its extension. */
export function safeFileName(name: string): string {
  const [, stem = name, extension = ""] = /^(.+)(\.\w{1,16})$/s.exec(name) ?? [];
  return fileName(stem) + extension;
}
