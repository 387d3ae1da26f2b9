/** Four simulated nodes, each with its IamStore. */
import { loadCodec } from "#base/codec/native.ts";
import { createLog } from "#base/observe/log.ts";
import { ConfigDocuments } from "#domain/iam/config-documents.ts";
import { ConfigSeal } from "#domain/iam/config-seal.ts";
import { IamStore } from "#domain/iam/iam-store.ts";
import { PasswordEnvelope } from "#domain/iam/password-envelope.ts";
import { seededRng } from "../../support/seeded.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const codec = loadCodec();
const FOUR = { nodes: 4, drivesEach: 1, parity: 2, inlineBytesMax: 4096, hasMaintenance: false } as const;
export const ROOT = { accessKey: "root", secretKey: "root-secret" };

export class IdentityCluster {
  constructor(
    readonly all: SimulatedCluster,
    /** One for each node. */
    readonly iam: readonly IamStore[],
  ) {}
  /** Runs it in simulated time. */
  do<T>(work: Promise<T>): Promise<T> {
    return this.all.time.finish(work);
  }
  /** What each node reports for an access key: whether it may be used, and how many policies it has. */
  statesOf(accessKey: string): string[] {
    return this.iam.map((iam) => {
      try {
        const found = iam.find(accessKey);
        return found === null ? "unknown" : `${found.principal.policies.length} policies`;
      } catch (error) {
        return (error as { code: string }).code;
      }
    });
  }
}

export async function identityCluster(): Promise<IdentityCluster> {
  const all = await SimulatedCluster.start(codec, 1, FOUR);
  const iam = all.nodes.map(({ number }) => iamOf(all, number));
  for (const one of iam) await all.time.finish(one.start());
  return new IdentityCluster(all, iam);
}

/** A new IamStore of a node, not yet started. */
export function iamOf(
  all: SimulatedCluster,
  number: number,
  rootName = ROOT.accessKey,
  lines: string[] = [],
): IamStore {
  const { clock } = all.node(number);
  const rng = seededRng(number);
  const envelope = new PasswordEnvelope(codec, rng);
  const seal = new ConfigSeal({ codec, rng, kms: null, envelope, rootUser: "root", rootPassword: ROOT.secretKey });
  const { pools, register, peers, loops } = all.store(number);
  const log = createLog({ json: true, quiet: true, clock, write: (line) => lines.push(line) });
  const documents = new ConfigDocuments(pools, seal);
  return new IamStore({
    documents,
    register,
    peers,
    root: { ...ROOT, accessKey: rootName },
    clock,
    rng,
    log,
    loops,
    roles: new Map(),
  });
}
