/** The banner that a server prints once it serves: what is served, where to go, and what a newcomer must know. */

import type { ServerOptions } from "#app/config/options.ts";
import { VERSION } from "#app/config/version.ts";
import { bytesText } from "#base/core/formats/bytes-text.ts";
import { counted } from "#base/core/formats/counted.ts";
import { nullIfUnavailable } from "#base/core/quorum-error.ts";
import { changeText } from "#base/observe/status/resize-facts.ts";
import type { Clock } from "#base/sys/clock.ts";
import { shortPaths } from "#base/sys/open-folders.ts";
import { usableSpaceOf } from "#store/erasure/pools/set-space.ts";
import { isOnline } from "#store/erasure/set/quorum.ts";
import { physicalDrives, type Slot } from "#store/heal/drives/physical-drives.ts";
import { driveOf } from "#store/storage/drive/paths.ts";
import { whileResponsive } from "#store/storage/files/while-responsive.ts";
import { mountKindOf } from "#store/storage/slot/drive-root.ts";
import type { DriveSlot } from "#store/storage/slot/drive-slot.ts";
import type { ServedStore } from "../runtime/served-store.ts";
import type { OpenedStore } from "../store/open-store.ts";
import type { PeerNodes } from "../store/peer-nodes.ts";

type BannerOptions = Pick<ServerOptions, "rootUser" | "rootPassword" | "rootIsDefault">;

interface Addresses {
  readonly url: string;
  readonly consoleUrl: string | null;
}

export function hasBanner({ json, quiet }: ServerOptions): boolean {
  return !json && !quiet;
}

/** Describes the store for the banner. Drives that do not respond are left out. */
export async function servedStoreOf(store: OpenedStore, peers: PeerNodes | null, clock: Clock): Promise<ServedStore> {
  const sets = store.pools.activeSets;
  const drives = physicalDrives(store.pools, peers).map(({ slots }) => slots);
  const local = store.sets.flatMap(({ slots }) => slots).filter(({ drive }) => drive !== null);

  const [space, onRoot, isEmpty] = await Promise.all([
    usableSpaceOf(store.pools),
    Promise.all(local.map((slot) => isOnRoot(slot, clock))),
    hasNoBucket(store),
  ]);

  const isOffline = ({ set, position }: Slot): boolean => !isOnline(set.drives[position] ?? null);
  const rootSlots = local.filter((_, i) => onRoot[i]);
  const rootDrives = rootSlots.map(({ endpoint, path }) => driveOf(URL.canParse(endpoint) ? path : endpoint));

  return {
    nodes: 1 + (peers?.others().length ?? 0),
    pools: new Set(sets.map(({ poolIndex }) => poolIndex)).size,
    drives: drives.length,
    offlineDrives: drives.filter((slots) => slots.some(isOffline)).length,
    sets: sets.map((set) => ({ size: set.size, parity: set.standardParity })),
    usableBytes: space.totalBytes,
    freeBytes: space.freeBytes,
    rootDrives: [...new Set(rootDrives)],
    resize: store.resize && changeText(store.resize),
    isEmpty,
  };
}

async function isOnRoot({ disk, path }: DriveSlot, clock: Clock): Promise<boolean> {
  const asked = mountKindOf(disk, path).then((kind) => ({ kind }));
  const mount = await whileResponsive(disk, clock, asked);
  return mount?.kind === "root";
}

async function hasNoBucket({ pools }: OpenedStore): Promise<boolean> {
  const buckets = await pools.listBuckets().catch(nullIfUnavailable);
  return buckets?.length === 0;
}

/** Returns the text, with an empty line at its end. It shows the secret key only if that is the default. */
export function bannerText(addresses: Addresses, store: ServedStore, options: BannerOptions): string {
  const { url, consoleUrl } = addresses;
  const rows: [label: string, text: string | null][] = [
    ["Serving", servingText(store)],
    ["Parity", parityText(store)],
    ["Space", `${bytesText(store.usableBytes)} usable, ${bytesText(store.freeBytes)} of it free`],
    ["Resize", store.resize && `${store.resize}; sherd status shows the progress`],
    ["Console", consoleUrl],
    ["S3 API", url],
    ["Access key", options.rootUser],
    ["Secret key", options.rootIsDefault ? options.rootPassword : "(as given)"],
  ];
  const table = rows.flatMap(([label, text]) => (text === null ? [] : `${label}:`.padEnd(13) + text));

  const sections = [
    [`sherd ${VERSION}`, ...table],
    rootLines(store),
    options.rootIsDefault ? DEFAULT_CREDENTIALS : [],
    store.isEmpty ? firstSteps(addresses, options) : [],
  ];
  return sections.map((lines) => (lines.length === 0 ? "" : `${lines.join("\n")}\n\n`)).join("");
}

const DEFAULT_CREDENTIALS = [
  "These are the well-known default credentials.",
  "Set SHERD_ROOT_USER and SHERD_ROOT_PASSWORD before others can reach this server.",
];

function servingText({ nodes, pools, drives, offlineDrives }: ServedStore): string {
  const machines = nodes === 1 ? "1 node" : `a cluster of ${nodes} nodes`;
  const inPools = pools === 1 ? "" : ` in ${pools} pools`;
  const offline = offlineDrives === 0 ? "" : ` (${counted(offlineDrives, "drive")} not online)`;
  return `${machines} with ${counted(drives, "drive")}${inPools}${offline}`;
}

function parityText({ sets }: ServedStore): string {
  const parity = sets[0]?.parity ?? 0;
  if (sets.some((set) => set.parity !== parity)) {
    const each = sets.map((set) => `EC:${set.parity} in sets of ${counted(set.size, "drive")}`);
    return [...new Set(each)].join(", ");
  }
  if (parity === 0) return "none: the data of a failed drive cannot be rebuilt";

  const data = [...new Set(sets.map(({ size }) => size - parity))].join(" or ");
  return `EC:${parity}, each object has ${data} data and ${counted(parity, "parity shard")}`;
}

function rootLines({ rootDrives }: ServedStore): string[] {
  if (rootDrives.length === 0) return [];

  const paths = shortPaths(rootDrives.toSorted((a, b) => a.localeCompare(b, "en", { numeric: true })));
  const what =
    rootDrives.length === 1 ? "is on the root file system" : "are on the root file system, and fail together";
  return [`${paths} ${what}.`, "That is fine for trying sherd out. For real data, mount a disk for each drive."];
}

function firstSteps(
  { url, consoleUrl }: Addresses,
  { rootUser, rootPassword, rootIsDefault }: BannerOptions,
): string[] {
  const secret = rootIsDefault ? rootPassword : "SECRET_KEY";
  return [
    `First steps: create a bucket ${consoleUrl === null ? "" : "in the console, or "}with any S3 client:`,
    `  sherd client alias set sherd ${url} ${rootUser} ${secret}`,
    "  sherd client mb sherd/photos",
  ];
}
