/** A supervisor's socket, as systemd creates it for Type=notify: a Unix datagram socket, which Bun does not support. */
import { dlopen, FFIType, ptr } from "bun:ffi";

const AF_UNIX = 1;
const SOCK_DGRAM = 2;
const MSG_DONTWAIT = 0x40;

export interface NotifySocket {
  /** Returns the messages since the last call. */
  received(): string[];
}

/** `address`: a path, or `@` and an abstract name. */
export function notifySocket(address: string): NotifySocket {
  const { i32, ptr: pointer, u64, i64 } = FFIType;
  const { symbols } = dlopen("libc.so.6", {
    socket: { args: [i32, i32, i32], returns: i32 },
    bind: { args: [i32, pointer, i32], returns: i32 },
    recv: { args: [i32, pointer, u64, i32], returns: i64 },
  });
  const name = Buffer.from(address);
  const to = Buffer.alloc(2 + name.length + (address.startsWith("@") ? 0 : 1));
  to.writeUInt16LE(AF_UNIX, 0);
  name.copy(to, 2);
  if (address.startsWith("@")) to[2] = 0;
  const descriptor = symbols.socket(AF_UNIX, SOCK_DGRAM, 0);
  if (symbols.bind(descriptor, ptr(to), to.length) !== 0) throw new Error(`${address} cannot be bound`);
  const datagram = Buffer.alloc(4096);
  return {
    received() {
      const found: string[] = [];
      for (;;) {
        const length = Number(symbols.recv(descriptor, ptr(datagram), datagram.length, MSG_DONTWAIT));
        if (length < 0) return found;
        found.push(datagram.subarray(0, length).toString());
      }
    },
  };
}
