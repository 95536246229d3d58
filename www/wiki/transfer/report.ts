/** What an import changed or left out, by file. */

export class Report {
  readonly notes = new Map<string, Set<string>>();
  /** The files that could not be imported. Each also has a note. */
  readonly failed = new Set<string>();

  note(path: string, text: string): void {
    this.notes.set(path, (this.notes.get(path) ?? new Set<string>()).add(text));
  }

  fail(path: string, cause: unknown, advice = ""): void {
    const reason = cause instanceof Error ? cause.message : String(cause);
    this.failed.add(path);
    this.note(path, `Not imported. ${reason.replace(/\.?$/, ".")} ${advice}`.trim());
  }

  /** Failed files come first. */
  get entries(): [path: string, notes: string[]][] {
    return [...this.notes]
      .map(([path, notes]): [string, string[]] => [path, [...notes]])
      .sort(([left], [right]) => Number(this.failed.has(right)) - Number(this.failed.has(left)));
  }

  toString(): string {
    return this.entries.map(([path, notes]) => `${path}\n${notes.map((note) => `  ${note}\n`).join("")}`).join("\n");
  }
}
