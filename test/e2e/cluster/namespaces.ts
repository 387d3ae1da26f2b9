/**
 * Namespaces: a network namespace for each node, joined by a bridge in that of the test. scripts/own-network.sh gives
 * the test a namespace of its own, so the network of the machine is never touched. All end with the test's process.
 */
import { execFileSync } from "node:child_process";
import { networkInterfaces } from "node:os";

export const NETWORK = "10.23.0";

export class Namespaces implements Disposable {
  private readonly holders = new Map<number, Bun.Subprocess>();

  static get arePossible(): boolean {
    return process.env["OWN_NETWORK"] === "1" && Object.keys(networkInterfaces()).every((name) => name === "lo");
  }

  static async create(numbers: readonly number[]): Promise<Namespaces> {
    const made = new Namespaces();
    const ip = ["ip", "-batch", "-"];
    run(ip, "link add hub type bridge", `address add ${NETWORK}.254/24 dev hub`, "link set hub up");
    for (const number of numbers) {
      const holder = Bun.spawn(["unshare", "--net", "sh", "-c", "echo; exec cat"], { stdin: "pipe", stdout: "pipe" });
      made.holders.set(number, holder);
      await holder.stdout.getReader().read();
      run(
        ip,
        `link add to${number} type veth peer name wire netns ${holder.pid}`,
        `link set to${number} master hub up`,
      );
      const address = `address add ${NETWORK}.${number}/24 dev wire`;
      run([...made.enter(number), ...ip], address, "link set wire up", "link set lo up");
    }
    return made;
  }

  /** The command prefix that runs a command in the namespace of a node. */
  enter(number: number): readonly string[] {
    return ["nsenter", `--net=/proc/${this.holders.get(number)?.pid}/ns/net`];
  }

  /** From now on the node drops the packets of these nodes, and receives all others. */
  deafen(number: number, to: readonly number[]): void {
    const rules = to.map((other) => `add rule ip cut input ip saddr ${NETWORK}.${other} drop`);
    const chain = "add chain ip cut input { type filter hook input priority 0; }";
    run([...this.enter(number), "nft", "-f", "-"], "add table ip cut", chain, "flush table ip cut", ...rules);
  }

  [Symbol.dispose](): void {
    for (const holder of this.holders.values()) holder.kill();
  }
}

function run([program = "", ...words]: readonly string[], ...lines: readonly string[]): void {
  // Through a real pipe: nft does not read from a socket.
  execFileSync("sh", ["-c", 'cat | "$@"', "sh", program, ...words], { input: `${lines.join("\n")}\n` });
}
