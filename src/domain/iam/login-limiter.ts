/**
 * LoginLimiter rate-limits failed logins: per address, per name and address, and per name. Attempts expire over time.
 * When a name is attacked from many addresses, each address still gets one attempt, so that the real user can log in.
 * An attempt counts from its start, and is refunded if the password was correct. Memory is bounded; the oldest entries
 * are dropped first. Times are in milliseconds.
 */
import { networkOf } from "#base/core/formats/network-of.ts";
import { Generations } from "#base/core/generations.ts";

interface Allowance {
  readonly tries: number;
  readonly msForOne: number;
}

const OF_ADDRESS: Allowance = { tries: 30, msForOne: 2_000 };
const OF_NAME_THERE: Allowance = { tries: 6, msForOne: 30_000 };
/** A name with more attempts is under attack. */
const OF_NAME: Allowance = { tries: 100, msForOne: 1_000 };
/** An attacker needs half as many other names or addresses to make one forgotten. */
const KNOWN_MAX = 20_000;

interface Spent {
  readonly tries: number;
  readonly atMs: number;
}

/** Attempts by address or name. */
class Tries {
  private readonly spent = new Generations<Spent>(KNOWN_MAX);

  constructor(private readonly allowance: Allowance) {}

  /** Returns the attempts that have not expired yet, possibly a fraction. */
  count(key: string, nowMs: number): number {
    const known = this.spent.peek(key);
    return known === undefined ? 0 : Math.max(0, known.tries - (nowMs - known.atMs) / this.allowance.msForOne);
  }

  isOver(key: string, nowMs: number): boolean {
    return this.count(key, nowMs) + 1 > this.allowance.tries;
  }

  add(key: string, tries: number, nowMs: number): void {
    const left = Math.max(0, this.count(key, nowMs) + tries);
    if (left === 0) this.spent.delete(key);
    else this.spent.set(key, { tries: left, atMs: nowMs });
  }
}

/**
 * Hashes a text for use as a key. Strangers choose the text. It may be long, or be a slice that keeps a whole request
 * in memory.
 */
function keyOf(text: string): string {
  return Bun.hash(text).toString(36);
}

export interface Try {
  /** Refunds the attempt. Called if the password was correct, or could not be checked. */
  refund(): void;
}

export class LoginLimiter {
  private readonly ofAddress = new Tries(OF_ADDRESS);
  private readonly ofNameThere = new Tries(OF_NAME_THERE);
  private readonly ofName = new Tries(OF_NAME);

  constructor(private readonly nowMs: () => number) {}

  /** Starts an attempt. Returns null if there were too many. */
  begin(name: string, address: string): Try | null {
    return this.ofAddress.isOver(keyOf(networkOf(address)), this.nowMs()) ? null : this.beginWithKey(name, address);
  }

  /**
   * Like `begin`, for an access key, which is checked without asking another server. An address that is over its limit
   * keeps one attempt for each name, so that strangers behind a shared address cannot lock out names they do not try.
   */
  beginWithKey(name: string, address: string): Try | null {
    const nowMs = this.nowMs();
    const network = keyOf(networkOf(address));
    const user = keyOf(name.toLowerCase());
    const there = `${network} ${user}`;
    if (this.ofNameThere.isOver(there, nowMs)) return null;

    const isOverAddress = this.ofAddress.isOver(network, nowMs);
    const isUnderAttack = isOverAddress || this.ofName.isOver(user, nowMs);
    if (isUnderAttack && this.ofNameThere.count(there, nowMs) > 0) return null;

    const spend = (tries: number): void => {
      const atMs = this.nowMs();
      if (!isOverAddress) this.ofAddress.add(network, tries, atMs);
      this.ofNameThere.add(there, tries, atMs);
      this.ofName.add(user, tries, atMs);
    };

    spend(1);
    return { refund: () => spend(-1) };
  }
}
