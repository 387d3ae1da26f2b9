import { expect, test } from "bun:test";
import { ConnectionShares } from "#base/core/connection-shares.ts";

test("a few addresses whose requests never end do not keep another one out, and do not displace each other", () => {
  const shares = new ConnectionShares(30);
  const closed: string[] = [];
  const isAdmitted = (network: string): boolean => {
    const close = (): void => {
      closed.push(network);
      shares.remove(connection);
    };
    const connection = { network, isBusy: true, close };
    shares.add(connection);
    return !shares.isRefused(connection);
  };
  for (let i = 0; i < 30; i++) isAdmitted(`greedy ${i % 3}`);
  expect([isAdmitted("other"), isAdmitted("other"), isAdmitted("greedy 0")]).toEqual([true, true, false]);
  expect(closed).toEqual(["greedy 0", "greedy 1"]);
});
