/** Groups the addresses that one client can have. */

/**
 * Returns the client's network: an IPv4 address unchanged (even if IPv4-mapped), or the /64 prefix of an IPv6 address,
 * because a single client controls the whole prefix.
 */
export function networkOf(address: string): string {
  if (address.startsWith("::ffff:") && address.includes(".")) return address.slice("::ffff:".length);
  if (!address.includes(":")) return address;

  const [head = "", tail] = address.split("::");
  const groups = head === "" ? [] : head.split(":");
  const behind = tail === undefined || tail === "" ? [] : tail.split(":");
  if (tail !== undefined) {
    while (groups.length + behind.length < 8) groups.push("0");
  }
  return [...groups, ...behind].slice(0, 4).join(":");
}
