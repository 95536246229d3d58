import { useEffect, useState } from "react";
import { openAccess, type Rights } from "../cbqs/page/access.js";
import type { Remuda } from "../cbqs/page/remuda.js";

/** The client's user and rights, which it follows through changes. Null until the client is open. */
export function useAccess(remuda: Remuda | null): Rights | null {
  const [shown, setShown] = useState<{ remuda: Remuda; rights: Rights } | null>(null);
  useEffect(() => {
    if (!remuda) return;
    const access = openAccess(remuda);
    const show = (): void => {
      const { user, role, verbs, lanes, closeLanes, mayErase } = access;
      setShown({ remuda, rights: { user, role, verbs, lanes, closeLanes, mayErase } });
    };
    access.addEventListener("change", show);
    show();
    return () => access.removeEventListener("change", show);
  }, [remuda]);
  return shown && shown.remuda === remuda ? shown.rights : null;
}
