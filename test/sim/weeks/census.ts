/** Counts everything that a site holds, on its drives and in memory. */
import type { SimulatedNode } from "../cluster/simulated-cluster.ts";
import type { Node as FileNode } from "../simulated-files.ts";
import type { WatchedProcess, WatchedSite } from "./watched-site.ts";

/** By "where: what". A count that is absent is 0. */
export type Census = Map<string, number>;

/** What these hold belongs to the simulator, or to other nodes. */
const OUTSIDE = /^(?:Simulated|Travelling|MemoryTable|NodeClock|ShardLedger|WatchedSite|SiteNetwork|Zod|Codec)/;

function add(census: Census, name: string, count: number): void {
  census.set(name, (census.get(name) ?? 0) + count);
}

/** All nodes of the site must run. */
export async function countSite(site: WatchedSite, census: Census): Promise<void> {
  for (const [node, process] of site.processes) {
    const where = `${site.name} ${node.number}`;
    await site.do(process.built.store.flush());

    countFiles(node, (what, count) => add(census, `${where}: ${what}`, count));
    countMemory(process, (what, count) => add(census, `${where}: ${what}`, count));
    for (const [what, count] of Object.entries(node.tables.count())) add(census, `${where}: index ${what}`, count);
    add(census, `${where}: open files`, node.disk.openFiles);

    for (const kind of ["cluster", "bucket"] as const) {
      const text = await site.do(process.built.metrics.render(kind));
      for (const line of text.match(/^\w.*/gm) ?? []) {
        add(census, `${where}: ${kind} series${line.includes("jobId=") ? " of batch jobs" : ""}`, 1);
      }
    }
  }
}

type Add = (what: string, count: number) => void;

function countFiles({ disk, endpoints }: SimulatedNode, add: Add): void {
  const visit = (folder: FileNode, path: string): void => {
    for (const [name, entry] of folder.entries) {
      const area = areaOf(`${path}${name}`);
      add(`inodes in ${area}`, 1);
      add(`bytes in ${area}`, entry.bytes.length);
      visit(entry, `${path}${name}/`);
    }
  };
  for (const endpoint of endpoints) visit(disk.fileSystem(endpoint).root, "");
}

/** A bucket, or a kind of system file or document. Numbers and ids are left out, so that new names add up. */
function areaOf(path: string): string {
  const depth = /^\.minio\.sys\/(?:config|sherd)\//.test(path) ? 3 : path.startsWith(".minio.sys/") ? 2 : 1;
  const names = path.split("/").slice(0, depth);
  return names.join("/").replace(/[0-9a-f-]{16,}|\d+/g, "N");
}

/**
 * Counts the entries of each map, set and array that the fields of a process lead to, under the class and the field
 * that own it. What only a closure holds is out of reach, and shows in the count of the whole heap.
 */
function countMemory(process: WatchedProcess, add: Add): void {
  const owners = new Map<object, string>([[process, "process"]]);
  const reach = (value: unknown, owner: string): void => {
    if (typeof value === "object" && value !== null && !owners.has(value)) owners.set(value, owner);
  };

  for (const [object, owner] of owners) {
    const type: string = object.constructor?.name ?? "Object";
    if (OUTSIDE.test(type) || ArrayBuffer.isView(object)) continue;

    if (object instanceof Map || object instanceof Set || Array.isArray(object)) {
      const entries = [...object.entries()];
      add(`entries of ${owner}`, entries.length);
      for (const member of entries.flat()) reach(member, owner);
      continue;
    }

    for (const [field, { value }] of Object.entries(Object.getOwnPropertyDescriptors(object))) {
      if (type === "Object") reach(value, owner.split(".").length < 3 ? `${owner}.${field}` : owner);
      else reach(value, type === "Generations" ? owner : `${type}.${field}`);
    }
  }
}
