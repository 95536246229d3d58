/** Blocks about files and presence. */
import { listFiles } from "remuda/files";
import { presence } from "remuda/presence";
import { render } from "./documents.js";
import type { Reader } from "./reader.js";
import { connect } from "./remuda.js";

export const sharing = {
  async files(reader: Reader): Promise<void> {
    const remuda = await connect(location.origin as never);
    reader.supply({ remuda, file: new File(["the minutes"], "minutes.txt"), showLink: reader.noted("link") });
    reader.run("docs-files-1");
    await reader.called("link", (name, url: string) => name === "minutes.txt" && url.startsWith("blob:"));

    const { value: item } = await remuda
      .subscribe({ lanes: ["chat"] })
      [Symbol.asyncIterator]()
      .next();
    const reference = JSON.parse(new TextDecoder().decode(item.payload)).file;
    reader.supply({ reference, destination: new WritableStream({ write: reader.noted("written") as never }) });
    await reader.runs("docs-files-2");
    await reader.called("written", (bytes: Uint8Array) => new TextDecoder().decode(bytes) === "the minutes");

    // Only the block reads the later date.
    const { now } = Date;
    Date.now = () => now() + (new Error().stack?.split("\n")[2]?.includes("docs-files-3") ? 91 * 86_400_000 : 0);
    await reader.runs("docs-files-3");
    Date.now = now;
    if (!(await listFiles(remuda).next()).done) throw new Error("the old file was not deleted");
  },

  async presence(reader: Reader): Promise<void> {
    const [remuda, input] = [await connect(location.origin as never), document.createElement("input")];
    reader.supply({ remuda, input, showTyping: reader.noted("typing") });
    await reader.runs("docs-presence-1");
    const other = presence(remuda, { lane: "chat", state: { name: "Bob", typing: true } });
    await reader.called("typing", (names: string[]) => names.join() === "Bob");

    const { useTyping } = await reader.runs<"useTyping">("docs-presence-2");
    const unmount = render(reader, "count", () => (useTyping as (draft: string) => number)("a draft"));
    await reader.called("count", (count) => count === 1);
    Object.assign(input, { value: "typed" }).dispatchEvent(new Event("input"));
    await reader.called("count", (count) => count === 2);
    const until = async (count: number): Promise<void> => {
      while (other.peers.length !== count)
        await new Promise((resolve) => other.addEventListener("change", resolve, { once: true }));
    };
    await until(2);
    unmount();
    await until(1);
  },
};
