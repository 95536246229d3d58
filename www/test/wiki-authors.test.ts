/** Which names count as verified. */
import { describe, expect, it, vi } from "vitest";
import * as Y from "yjs";
import { Authors, type Byline } from "../wiki/authors.js";
import { bylineOf } from "../wiki/comments/comments.js";
import { Directory } from "../wiki/directory.js";
import { History } from "../wiki/history/versions.js";
import { COMMENTS, TEXT } from "../wiki/names.js";
import { VerifiedNames } from "../wiki/verified-names.js";

const person = (name: string, ...users: string[]) => ({ name, holderKey: users[0], users });
const MEMBERS = [person("Ada", "ada", "phone"), person("Ben", "ben"), person("ada\u200b", "twin")];
/** By Yjs client. The last one signs nothing. */
const USERS = ["ada", "phone", "ben", "twin", null] as const;
const text = ({ name, note }: Byline) => `${name}: ${note}`;

/** `storage` is the browser's, and `place` has the page's lanes. */
function page(vouchedBy: string[] | null = null, storage = new Map(), place = { lane: "first", formerLanes: [] }) {
  const doc = new Y.Doc();
  const directory = new Directory({ members: async () => MEMBERS }, { get: () => MEMBERS, set: (_, value) => value });
  const authorOf = ({ client }: { client: number }) => USERS[client] && { user: USERS[client], vouchedBy };
  const as = (user: (typeof USERS)[number], edit: () => unknown): void => {
    doc.clientID = USERS.indexOf(user);
    edit();
  };
  return { doc, as, authors: new Authors({ authorOf }, directory, new VerifiedNames(doc, place, storage)) };
}

describe("a comment", () => {
  it.each([
    ["phone", "ada", null, "Ada: verified"],
    ["ben", "ben", null, "Ben: verified"],
    ["twin", "twin", null, "ada\u200b (2): verified"],
    ["ben", "ada", null, "Ada: not verified, added by Ben"],
    [null, "ada", null, "Ada: not verified"],
    ["ada", "ada", ["phone"], "Ada: verified"],
    ["ada", "ada", ["phone", "ben"], "Ada: according to Ben"],
  ] as const)("that %s signs for %s under the name Ada, vouched by %j, shows %s", (user, by, vouchedBy, expected) => {
    const { doc, as, authors } = page(vouchedBy && [...vouchedBy]);
    const comment = new Y.Map<string>(Object.entries({ by, name: "Ada", text: "Hm" }));
    as(user, () => doc.getArray(COMMENTS).push([comment]));
    expect(text(bylineOf(comment, authors))).toBe(expected);
  });

  it.each([
    ["the same text", "Hm", ["first"], "Ada: verified"],
    ["another text at the same ids", "Ha", ["first"], "Ada: according to Ben"],
    ["the same text in another page", "Hm", [], "Ada: according to Ben"],
  ])(
    "that was verified before a move, in Ben's snapshot with %s, shows its standing",
    async (_, words, formerLanes, expected) => {
      const storage = new Map();
      const show = ({ doc, as, authors }: ReturnType<typeof page>, words: string): string => {
        const comment = new Y.Map<string>(Object.entries({ by: "ada", name: "Ada", text: words }));
        as("ada", () => doc.getArray(COMMENTS).push([comment]));
        return text(bylineOf(comment, authors));
      };
      expect(show(page(null, storage), "Hm")).toBe("Ada: verified");
      await vi.waitFor(() => expect(storage.size).toBe(1));
      expect(show(page(["ben"], storage, { lane: "copy", formerLanes }), words)).toBe(expected);
    },
  );

  it("stays verified when another member resolves it, but not when they change it", () => {
    const { doc, as, authors } = page();
    const comment = new Y.Map<string | boolean>(Object.entries({ by: "ada", name: "Ada", text: "Hm", quote: "a" }));
    as("ada", () => doc.getArray(COMMENTS).push([comment]));
    as("ben", () => comment.set("isDone", true));
    expect(text(bylineOf(comment, authors))).toBe("Ada: verified");
    as("ben", () => comment.set("quote", "b"));
    expect(text(bylineOf(comment, authors))).toBe("Ada: not verified, added by Ben");
  });
});

it("a version names those who signed its edits, whatever names they left", () => {
  const { doc, as, authors } = page();
  const history = new History(doc);
  const write = () => doc.getXmlFragment(TEXT).push([new Y.XmlText("words")]);
  const save = (text: string) => () => history.save({ content: [{ type: "text", text }] });
  as("ada", () => doc.getArray("versions").push([{ authors: ["Ada"], atMs: 1, blocks: [] }]));
  as("ben", () => doc.getMap("authors").set("Ada", 2));
  as("phone", save("a"));
  as("ada", write);
  as(null, write);
  as("ben", save("b"));
  expect(history.versions.map((version) => history.editors(version, authors).map(text))).toEqual([
    ["Ada: verified", "Someone: not verified"],
    ["Ben: verified"],
    ["Ada: not verified"],
  ]);
  expect(history.versions.flatMap((version) => history.recorders(version, authors).map(({ name }) => name))).toEqual([
    // The newest version builds on Ada's copy.
    "Ada",
    "Ben",
    "Ada",
    "Ada",
  ]);
});
