/** The table of pages. Each row is an entry of the navigation, and a route `#/<id>/…`. Pages load when first opened. */

import {
  ChartLine,
  Database,
  HeartPulse,
  KeyRound,
  Layers,
  Link,
  type LucideIcon,
  RefreshCw,
  ScrollText,
  Settings,
  ShieldCheck,
  Users,
} from "lucide-react";
import { type ComponentType, lazy } from "react";
import type { Rights } from "../api/account.ts";
import { BucketsPage } from "../pages/buckets/buckets-page.tsx";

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
    component: BucketsPage, // the first page, so it loads with the application while one signs in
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
  {
    id: "health",
    group: "Operation",
    title: "Health",
    icon: HeartPulse,
    needs: ["admin:ServerInfo"],
    component: lazy(async () => ({ default: (await import("../pages/health/health-page.tsx")).HealthPage })),
  },
  {
    id: "metrics",
    group: "Operation",
    title: "Metrics",
    icon: ChartLine,
    needs: ["admin:Prometheus", "admin:ServerInfo"],
    component: lazy(async () => ({ default: (await import("../pages/metrics/metrics-page.tsx")).MetricsPage })),
  },
  {
    id: "trace",
    group: "Operation",
    title: "Trace and logs",
    icon: ScrollText,
    needs: ["admin:ServerTrace", "admin:ConsoleLog"],
    component: lazy(async () => ({ default: (await import("../pages/trace/trace-page.tsx")).TracePage })),
  },
  {
    id: "replication",
    group: "Operation",
    title: "Replication",
    icon: RefreshCw,
    needs: ["admin:ServerInfo", "admin:SiteReplicationInfo"],
    component: lazy(async () => ({
      default: (await import("../pages/replication/replication-page.tsx")).ReplicationPage,
    })),
  },
  {
    id: "pools",
    group: "Operation",
    title: "Pools",
    icon: Layers,
    needs: ["admin:ServerInfo", "admin:Decommission", "admin:Rebalance"],
    component: lazy(async () => ({ default: (await import("../pages/pools/pools-page.tsx")).PoolsPage })),
  },
  {
    id: "settings",
    group: "Operation",
    title: "Settings",
    icon: Settings,
    needs: ["admin:ConfigUpdate"],
    component: lazy(async () => ({ default: (await import("../pages/settings/settings-page.tsx")).SettingsPage })),
  },
];

/** Whether the person may open the page. */
export function isOffered({ needs }: Pick<Page, "needs">, rights: Rights): boolean {
  return needs.length === 0 || needs.some((action) => rights.may(action));
}
