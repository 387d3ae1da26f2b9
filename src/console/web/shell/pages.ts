/** The table of pages. Each row is an entry of the navigation, and a route `#/<id>/…`. Pages load when first opened. */
import { Database, KeyRound, Link, type LucideIcon, ShieldCheck, Users } from "lucide-react";
import { type ComponentType, lazy } from "react";
import type { Rights } from "../api/account.ts";

export interface Page {
  readonly id: string;
  readonly group: "Storage" | "Access" | "Operation";
  readonly title: string;
  readonly icon: LucideIcon;
  /** The page is offered to those who have one of these permissions, or to everyone if there are none. */
  readonly needs: readonly string[];
  readonly component: ComponentType;
}

export const PAGES: readonly Page[] = [
  {
    id: "buckets",
    group: "Storage",
    title: "Buckets",
    icon: Database,
    needs: [],
    component: lazy(async () => ({ default: (await import("../pages/buckets/buckets-page.tsx")).BucketsPage })),
  },
  {
    id: "links",
    group: "Storage",
    title: "Shared links",
    icon: Link,
    needs: [],
    component: lazy(async () => ({ default: (await import("../pages/identities/links-page.tsx")).LinksPage })),
  },
  {
    id: "users",
    group: "Access",
    title: "Users and groups",
    icon: Users,
    needs: ["admin:ListUsers"],
    component: lazy(async () => ({ default: (await import("../pages/identities/users-page.tsx")).UsersPage })),
  },
  {
    id: "policies",
    group: "Access",
    title: "Policies",
    icon: ShieldCheck,
    needs: ["admin:ListUserPolicies"],
    component: lazy(async () => ({ default: (await import("../pages/policies/policies-page.tsx")).PoliciesPage })),
  },
  {
    id: "keys",
    group: "Access",
    title: "Access keys",
    icon: KeyRound,
    needs: [],
    component: lazy(async () => ({ default: (await import("../pages/identities/keys-page.tsx")).KeysPage })),
  },
];

/** Whether the person may open the page. */
export function isOffered({ needs }: Pick<Page, "needs">, rights: Rights): boolean {
  return needs.length === 0 || needs.some((action) => rights.may(action));
}
