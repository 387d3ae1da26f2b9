/** Preloaded into a server: whenever a verdict has read a version, the test at VERDICT_HOOK has its turn. */
import { AccessFacts } from "#api/s3/auth/access-facts.ts";

const { version } = AccessFacts.prototype;
AccessFacts.prototype.version = async function (at) {
  const read = await version.call(this, at);
  await fetch(`${process.env["VERDICT_HOOK"]}${at.bucket}/${at.key}`);
  return read;
};
