/** What this node has found wrong with its surroundings, for `sherd status`. */

import type { Finding } from "#base/observe/status/status-summary.ts";
import { Errno } from "#base/sys/disk.ts";
import type { IamStore } from "#domain/iam/iam-store.ts";
import { KmsWatch } from "#domain/kms/kms-watch.ts";
import { scrubFindings } from "#store/heal/scrub-findings.ts";
import { errnoRemedy, errnoText } from "#store/storage/drive/errno-text.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import type { BuiltNode } from "../assembly/build-node.ts";
import { certificateFindings } from "../facilities/certificate-findings.ts";
import { isFirstProcess } from "../runtime/runtime.ts";

export function findingsOf(node: BuiltNode, iam: IamStore): Finding[] {
  return [
    ...readOnly(node),
    ...node.copyGuard.findings(),
    ...damagedLogs(node),
    ...lostWrites(node),
    ...overdueDrives(node),
    ...stuckKeys(node),
    ...unreadableKeys(node),
    ...unindexedPaths(node),
    ...node.clockAlarm.findings(),
    ...sealedIdentities(iam),
    ...certificateFindings(node.facilities.certificates?.pairs ?? [], node.endpoint, node.clock.nowMs()),
    ...scrubs(node),
  ];
}

/** Starts to watch the KMS server, in one process of the node. Returns null in the others, and without a server. */
export function watchKms({ facilities, endpoint, loops, serving, stops }: BuiltNode): KmsWatch | null {
  const { kms, runtime } = facilities;
  if (kms === null || kms.kind === "builtin" || !isFirstProcess(runtime)) return null;

  const watch = new KmsWatch(kms, endpoint, loops);
  serving.listen(() => watch.loop.start());
  stops.add("jobs", () => watch.loop.stop());
  return watch;
}

function scrubs({ maintenance, pools }: BuiltNode): Finding[] {
  const loops = maintenance.healJobs.scrub?.loops ?? [];
  // A drained pool has no more passes.
  return loops.filter(({ job }) => pools.activeSets.includes(job.set)).flatMap(scrubFindings);
}

function readOnly({ options }: BuiltNode): Finding[] {
  if (!options.readOnly) return [];

  const text = "The server is read-only: nothing is written, healed, expired or replicated.";
  return [
    { state: "no-write", headline: text, text, action: "To change the store, start the server without --read-only." },
  ];
}

function damagedLogs({ store }: BuiltNode): Finding[] {
  const damaged = store.sets.flatMap(({ slots }) => slots.filter(({ drive }) => drive?.hasDamagedLog === true));
  return damaged.map(({ endpoint, path }) => ({
    state: "degraded",
    headline: "A commit log is damaged.",
    text: `The commit log of drive ${endpoint} is damaged.`,
    action: `Run on the drive's machine: sherd drive repair ${path}`,
  }));
}

function lostWrites({ store }: BuiltNode): Finding[] {
  const slots = store.sets.flatMap(({ withLostWrites }) => withLostWrites);
  return slots.map(({ endpoint, path }) => ({
    state: "data-lost",
    headline: "Acknowledged writes may be lost, because a commit log was damaged.",
    text: `The commit log of drive ${endpoint} was damaged, so its last uploads and deletes before the repair may be undone.`,
    action: `Read ${path}/.minio.sys/sherd/damaged-log-*/report.json, check the disk, and repeat those changes. Then run: sherd drive repair --acknowledge ${path}`,
  }));
}

function overdueDrives({ store }: BuiltNode): Finding[] {
  const overdue = store.sets.flatMap(({ slots }) => slots.filter(({ guard }) => guard.isOverdue));
  return overdue.map(({ endpoint }) => ({
    state: "degraded",
    headline: "A drive is very slow, so some requests time out.",
    text: `Drive ${endpoint} has not completed an operation within ${WAIT_MS.call / 1000} seconds.`,
    action: "Check dmesg, and whether another program keeps the disk busy.",
  }));
}

function stuckKeys({ store }: BuiltNode): Finding[] {
  const texts = store.drives().flatMap(({ stuckText }) => stuckText ?? []);
  return texts.map((text) => ({
    state: "degraded",
    headline: "All data is readable, but some of it cannot leave the commit log.",
    text: `Drive ${text}.`,
    action: `${stuckKeyRemedy(text)} The key stays readable, and is retried.`,
  }));
}

function stuckKeyRemedy(text: string): string {
  return text.endsWith(errnoText(Errno.EXDEV))
    ? "Move the folder to the drive's own file system. On mergerfs, mount with category.create=mfs."
    : "Fix the path's owner, remove the conflicting file, or delete the key.";
}

function unreadableKeys({ store }: BuiltNode): Finding[] {
  const texts = store.drives().flatMap(({ unreadableText }) => unreadableText ?? []);
  return texts.map((text) => ({
    state: "degraded",
    headline: "The server has no permission to read some of its files.",
    text: `Drive ${text}.`,
    action: "Give the bucket's folders and files to the server's user with chown -R, and read that key again.",
  }));
}

function unindexedPaths({ store }: BuiltNode): Finding[] {
  const paths = store.drives().flatMap((drive) => drive.unindexedPaths);
  return paths.map(({ text, errno }) => ({
    state: "degraded",
    headline: "The server cannot read some of its files, so listings that need them may fail.",
    text: `Drive ${text}.`,
    action: `Move that path out of the drive if it is not sherd's, or else ${errnoRemedy(errno)}. No restart is needed.`,
  }));
}

function sealedIdentities({ sealFailure }: IamStore): Finding[] {
  if (sealFailure === null) return [];
  return [
    {
      state: "degraded",
      headline: "Only root can sign in, because the users cannot be decrypted.",
      text: `Only root can sign in: ${sealFailure}`,
      action:
        "Start with the right master key. If the key is permanently lost, start once with a new key and --accept-key-loss.",
    },
  ];
}
