/** What one client of SFTP can take: connections, key exchanges, memory and attempts to log in. */
import { expect, test } from "bun:test";
import { SessionMemory } from "#api/sftp/session-memory.ts";
import { SFTP_LIMITS, SftpAdmission } from "#api/sftp/ssh/admission.ts";
import { Upload } from "#api/sftp/upload.ts";
import { MemoryShares } from "#base/http/memory-shares.ts";
import { LoginLimiter } from "#domain/iam/login-limiter.ts";

const MIB = 1024 * 1024;

function admissionWithClock() {
  const timers: (() => void)[] = [];
  const after = (_: number, run: () => void) => {
    timers.push(run);
    return () => undefined;
  };
  const admission = new SftpAdmission({ after });

  const connect = (network: string) => {
    const state = { isStarted: false, isOpen: true };
    const applicant = {
      network,
      state,
      start: () => Object.assign(state, { isStarted: true }),
      disconnect: () => Object.assign(state, { isOpen: false }),
    };
    admission.add(applicant);
    return applicant;
  };
  return { admission, connect, tick: () => timers.shift()?.() };
}

test("a user with all connections makes room for another, and strangers displace no user", () => {
  const { admission, connect } = admissionWithClock();
  const held = Array.from({ length: SFTP_LIMITS.loggedIn }, () => {
    const applicant = connect("office");
    expect(admission.logIn(applicant, "greedy")).toBe(true);
    return applicant;
  });
  expect(admission.logIn(connect("office"), "greedy")).toBe(false);

  for (let stranger = 0; stranger < 500; stranger++) connect(`network ${stranger}`);
  expect(admission.logIn(connect("office"), "honest")).toBe(true);
  expect(held.filter(({ state }) => !state.isOpen).length).toBe(1);
});

test("a flood from one network neither closes nor delays the login of another", () => {
  const { connect, tick } = admissionWithClock();
  const early = Array.from({ length: 50 }, () => connect("flood"));
  const honest = connect("home");
  const late = Array.from({ length: 500 }, () => connect("flood"));

  tick();
  tick();
  expect(honest.state).toEqual({ isStarted: true, isOpen: true });
  expect([...early, ...late].filter(({ state }) => state.isStarted).length).toBe(2);
});

test("when memory runs out, the user who holds the most loses a connection", async () => {
  const shares = new MemoryShares(4 * MIB);
  const disconnected: string[] = [];
  const write = (user: string): Promise<void> => {
    const memory = new SessionMemory(shares, user, () => disconnected.push(user));
    const target = { bucket: "bucket", key: "key", isExclusive: false, keptBytes: null };
    return new Upload({} as never, target, memory).write(0, Buffer.alloc(MIB));
  };

  for (const user of ["honest", "greedy", "greedy", "greedy", "honest"]) await write(user);
  expect(disconnected).toEqual(["greedy"]);
});

test("a user who holds much must have the right to write before it holds more", async () => {
  const memory = new SessionMemory(new MemoryShares(512 * MIB), "reader", () => undefined);
  memory.set({}, 65 * MIB);
  const client = { callXml: () => Promise.reject(new Error("AccessDenied")) };
  const upload = new Upload(
    client as never,
    { bucket: "bucket", key: "key", isExclusive: false, keptBytes: null },
    memory,
  );

  await expect(upload.write(0, Buffer.alloc(1))).rejects.toThrow("AccessDenied");
  expect(memory.bytesOfUser).toBe(65 * MIB);
});

test("strangers at an address do not lock out an access key that they have not tried", () => {
  const limiter = new LoginLimiter(() => 0);
  for (let stranger = 0; stranger < 45; stranger++) limiter.beginWithKey(`unknown ${stranger}`, "10.0.0.1");

  for (let login = 0; login < 3; login++) {
    const attempt = limiter.beginWithKey("root", "10.0.0.1");
    expect(attempt).not.toBeNull();
    attempt?.refund();
  }
  expect([limiter.beginWithKey("unknown 3", "10.0.0.1"), limiter.begin("of LDAP", "10.0.0.1")]).toEqual([null, null]);
});
