/** Ports for servers that must know their port before they start, or keep it across a restart. */
import { dlopen, FFIType, ptr } from "bun:ffi";

const { i32, pointer } = FFIType;
const libc = dlopen("libc.so.6", {
  socket: { args: [i32, i32, i32], returns: i32 },
  setsockopt: { args: [i32, i32, i32, pointer, i32], returns: i32 },
  bind: { args: [i32, pointer, i32], returns: i32 },
  getsockname: { args: [i32, pointer, pointer], returns: i32 },
}).symbols;

const AF_INET = 2;
const SOCK_STREAM = 1;
const SOCK_CLOEXEC = 0x80000;
const SOL_SOCKET = 1;
const SO_REUSEADDR = 2;

/**
 * Returns a port that the kernel gives to no connection and no `port: 0` until this process ends. A server can still
 * listen on it: the socket that holds it has SO_REUSEADDR, and never listens itself.
 */
export function reservePort(host = "127.0.0.1"): number {
  const socket = libc.socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const isShared = libc.setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, ptr(Int32Array.of(1)), 4) === 0;

  // A `sockaddr_in`: family, port, address.
  const address = Buffer.alloc(16);
  address.writeUInt16LE(AF_INET, 0);
  address.set(host.split(".").map(Number), 4);

  const isBound = isShared && libc.bind(socket, ptr(address), address.length) === 0;
  const isNamed = isBound && libc.getsockname(socket, ptr(address), ptr(Int32Array.of(address.length))) === 0;
  if (!isNamed) throw new Error(`no port of ${host} can be reserved`);
  return address.readUInt16BE(2);
}
