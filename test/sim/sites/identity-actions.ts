/** How root and the users change identities in a random run. */
import type { Deployment } from "./deployment.ts";
import { type GroupRun, secretKeyAt, unlessRefused } from "./group-run.ts";

export async function addUser(run: GroupRun, site: Deployment): Promise<void> {
  if (run.accounts.filter(({ revokedAt }) => revokedAt === null).length >= 2) return;

  const accessKey = `user-${run.accounts.length}`;
  const secretKey = `first-secret-of-${accessKey}`;
  run.say(`${site.name}: adds ${accessKey}`);
  run.accounts.push({ accessKey, secretKeys: [secretKey], ownKeys: [], revokedAt: null });
  await site.admin("PUT", "add-user", { query: { accessKey }, sealed: { secretKey, policy: "readwrite" } });
}

/** Each user who can still sign in here makes an access key, or changes his secret key. */
export async function changeOwnKeys(run: GroupRun, site: Deployment): Promise<void> {
  for (const account of run.accounts) {
    const { accessKey, secretKeys } = account;
    const current = await secretKeyAt(site, account);
    if (current === null) continue;

    const by = { accessKey, secretKey: current };
    if (run.oneIn(3)) {
      const key = { accessKey: `key-${account.ownKeys.length}-of-${accessKey}`, secretKey: "secret-of-a-key" };
      run.say(`${site.name}: ${accessKey} makes ${key.accessKey}`);
      account.ownKeys.push(key);
      await site.admin("PUT", "add-service-account", { sealed: key, by }).catch(unlessRefused);
      continue;
    }

    const secretKey = `secret-${secretKeys.length}-of-${accessKey}`;
    run.say(`${site.name}: ${accessKey} changes his secret key`);
    secretKeys.push(secretKey);
    const request = { query: { accessKey }, sealed: { secretKey }, by };
    await site.admin("PUT", "add-user", request).catch(unlessRefused);
  }
}

/** The user fights back: he changes his keys on all other sites, before the revocation reaches them. */
export async function revokeUser(run: GroupRun, site: Deployment): Promise<void> {
  const account = run.accounts.find(({ revokedAt }) => revokedAt === null);
  if (account === undefined || (await secretKeyAt(site, account)) === null) return;

  const { accessKey } = account;
  const isRemoval = run.oneIn(2);
  run.say(`${site.name}: ${isRemoval ? "removes" : "disables"} ${accessKey}`);
  if (isRemoval) await site.admin("DELETE", "remove-user", { query: { accessKey } });
  else await site.admin("PUT", "set-user-status", { query: { accessKey, status: "disabled" } });
  account.revokedAt = site;

  for (const other of run.members) if (other !== site && other.isUp) await changeOwnKeys(run, other);
}
