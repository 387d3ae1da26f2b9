/**
 * Root's access keys and shared links stay root's when `SHERD_ROOT_USER` changes. A key names its parent, as MinIO
 * needs it, so root's name is recorded on the drives, and a start under another name moves the keys (ADR 0131).
 */
import { crash } from "#base/core/assert.ts";
import type { Backoff } from "#base/core/backoff.ts";
import { messageOf } from "#base/core/message-of.ts";
import { Pace } from "#base/core/pace.ts";
import { type Loop, UNTIL_WOKEN } from "#base/observe/loops.ts";
import type { StoredIdentity } from "./documents.ts";
import { BATCH, type IamChange, inBatches } from "./iam-change.ts";
import { IamError } from "./iam-error.ts";
import type { IamStore } from "./iam-store.ts";

const NAME_PATH = "config/sherd-root-name";
const PARENTS_LOGGED_MAX = 20;
const RETRY: Backoff = { firstMs: 1_000, maxMs: 15_000 };

/**
 * Moves the keys and records the name: now, or as soon as the identities are read and there is an access key. Returns
 * the loop that retries until then. Throws IamError with NameInUse if root has the name of a user.
 */
export async function followRootName(iam: IamStore): Promise<Loop> {
  if (iam.isLoaded) await refuseNameOfUser(iam);

  const { loops, log } = iam.options;
  const loop = loops.add({
    name: "root-name",
    everyMs: () => (iam.isLoaded ? UNTIL_WOKEN : RETRY.maxMs),
    retry: RETRY,
    hasLongRounds: true,
    async round() {
      if (!iam.isLoaded || iam.state.identities.service.size === 0) return;

      await moveKeysToRoot(iam);
      loop.cancel();
      warnOfUnknownParents(iam).catch(crash); // the start does not wait for it
    },
    onFailure: (error) => log.warn("cannot record the name of root", { message: messageOf(error) }),
  });

  iam.changes.listen(() => loop.wake());
  iam.firstRead?.then(() => loop.wake()).catch(crash);
  await loop.runRound();
  return loop;
}

/**
 * Logs the service accounts whose parent is unknown. MinIO does not record root's name. If root had another name there,
 * its keys are refused, and no client is told why.
 */
async function warnOfUnknownParents({ state, options: { root, log, clock } }: IamStore): Promise<void> {
  const pace = new Pace(clock);
  const unknown = new Map<string, { readonly first: string; keys: number }>();

  for (const key of state.identities.service.values()) {
    const { parentUser, accessKey } = key;
    if (parentUser === root.accessKey || key.userId !== undefined) continue;

    await pace.pause(); // it may have to decode the key's token
    if (!state.isOrphan(key)) continue;
    if (unknown.size === PARENTS_LOGGED_MAX && !unknown.has(parentUser)) continue;

    unknown.getOrInsert(parentUser, { first: accessKey, keys: 0 }).keys++;
  }

  const message =
    "these keys are refused. If this was the name of root, start once with that name, and then rename root";
  for (const [parent, { keys, first }] of unknown) {
    log.warn("access keys of an unknown user", { parent, keys, first, message });
  }
}

async function recordedName(iam: IamStore): Promise<string | null> {
  const stored = await iam.options.documents.read(NAME_PATH);
  return stored === null ? null : Buffer.from(stored).toString();
}

/**
 * Refuses a name for root that a user already has. Root's keys and the user's would have the same parent, and no later
 * start could tell them apart. If the name is recorded already, that has happened, and another name would give them all
 * to the user.
 */
async function refuseNameOfUser(iam: IamStore): Promise<void> {
  const name = iam.options.root.accessKey;
  if (!iam.state.identities.user.has(name) || (await recordedName(iam)) === name) return;

  throw new IamError("NameInUse", `root cannot have the name of the user ${name}: set SHERD_ROOT_USER to another name`);
}

async function moveKeysToRoot(iam: IamStore): Promise<void> {
  const { documents, root, log } = iam.options;
  const oldName = await recordedName(iam);
  if (oldName === root.accessKey) return;

  // The start may have been unable to read the users.
  await refuseNameOfUser(iam);

  if (oldName !== null) {
    let keys = 0;
    let moved = BATCH;
    while (moved === BATCH) {
      moved = await iam.change((change) => moveSome(change, oldName));
      keys += moved;
    }
    log.info("root was renamed", { from: oldName, keys });
  }

  // Last, so that an interrupted move is continued.
  await documents.write(NAME_PATH, Buffer.from(root.accessKey));
}

async function moveSome(change: IamChange, oldName: string): Promise<number> {
  const { state, options } = change;
  // If a user has the old name by now, as after a time on MinIO, its keys must not become root's.
  if (state.identities.user.has(oldName)) return 0;

  const isRoots = (key: StoredIdentity): boolean => key.userId === undefined && state.isOfBuiltinUser(key);
  const keys = Iterator.from(state.keysOf("service", oldName)).filter(isRoots).take(BATCH).toArray();

  // The token stays as it is. Other sites then see no change, which could undo their removal of the key.
  const parent = options.root.accessKey;
  const updatedNs = options.clock.nowNs();
  await inBatches(keys, (key) =>
    change.putIdentity("service", { ...key, parentUser: parent, claims: { ...key.claims, parent }, updatedNs }),
  );
  return keys.length;
}
