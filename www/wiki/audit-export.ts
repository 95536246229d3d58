/** The buttons that export a page or the whole wiki for an outside auditor. The auditor's tab makes the export. */
import type { RemudaProvider } from "remuda/yjs";
import { openAuditor } from "../shared/audit-request.js";
import { action } from "./dialog.js";
import type { Workspace } from "./workspace.js";

export function exportActions(workspace: Workspace, shown: () => RemudaProvider | undefined): HTMLElement[] {
  const open = async (exported: string[] | "all"): Promise<void> => {
    const { service, directory } = workspace.membership;
    const pages = workspace.catalog.all.filter(({ lane }) => exported === "all" || exported.includes(lane));
    const labels = Object.fromEntries([
      ...directory.members.map((member) => [member.holderKey, directory.nameOf(member)]),
      ...pages.map(({ lane, title }) => [lane, title]),
    ]);
    const access = {
      url: workspace.space.accessUrl,
      token: service.token ?? "",
      ...(await service.trust(workspace.space.id)),
    };
    if (!openAuditor({ ...access, exported, labels, pages: [], emptyPages: [], checkpoint: null }))
      throw new Error("The browser blocked the auditor's tab. Allow pop-ups for this wiki.");
  };
  const openPage = async (): Promise<void> => {
    const [lane] = workspace.library.entries.find(([, provider]) => provider === shown()) ?? [];
    if (!lane) throw new Error("Open a page first.");
    await open([lane]);
  };
  return [
    action("Export this page for an auditor", { class: "plain", "data-testid": "audit-export-page" }, openPage),
    action(
      `Export the ${workspace.space.isPrivate ? "space" : "wiki"} for an auditor`,
      { class: "plain", "data-testid": "audit-export-all" },
      () => open("all"),
    ),
  ];
}
