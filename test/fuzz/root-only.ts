/** Identities of a server that knows no user but root. */
import {
  type FoundIdentity,
  type Identities,
  ROOT_ACCOUNT_ID,
  ROOT_DISPLAY_NAME,
  rootPrincipal,
} from "#domain/iam/principal.ts";

export function rootOnly(user: string, secretKey: string): Identities {
  const found: FoundIdentity = { secretKey, sessionToken: null, principal: rootPrincipal(user) };
  const account = { canonicalId: ROOT_ACCOUNT_ID, displayName: ROOT_DISPLAY_NAME };
  return {
    find: (accessKey) => (accessKey === user ? found : null),
    accountById: (id) => (id === ROOT_ACCOUNT_ID ? account : null),
    accountByName: (name) => (name === user ? account : null),
  };
}
