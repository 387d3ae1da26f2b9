/**
 * Runs its arguments as a command, while a DNS server on 127.0.0.1:53 resolves store.sherd.test to 127.0.0.1.
 * libc.sh calls this script in a network namespace. The message format is that of RFC 1035, section 4.1.
 */
const HEADER_BYTES = 12;
const TYPE_A = 1;
const NAME = Buffer.from("\x05store\x05sherd\x04test\0");
/** A pointer to the question's name, type A, class IN, a TTL of 60 seconds, and the four bytes of the address. */
const ANSWER = Buffer.from([0xc0, HEADER_BYTES, 0, TYPE_A, 0, 1, 0, 0, 0, 60, 0, 4, 127, 0, 0, 1]);
const FLAGS = { success: 0x8180, unknownName: 0x8183 };

function responseTo(query: Buffer): Buffer {
  const nameEnd = query.indexOf(0, HEADER_BYTES) + 1;
  const isKnown = query.subarray(HEADER_BYTES, nameEnd).equals(NAME);
  const answers = isKnown && query.readUInt16BE(nameEnd) === TYPE_A ? [ANSWER] : [];

  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt16BE(query.readUInt16BE(0), 0); // the query's ID
  header.writeUInt16BE(isKnown ? FLAGS.success : FLAGS.unknownName, 2);
  header.writeUInt16BE(1, 4); // the number of questions
  header.writeUInt16BE(answers.length, 6);

  const question = query.subarray(HEADER_BYTES, nameEnd + 4);
  return Buffer.concat([header, question, ...answers]);
}

await Bun.udpSocket({
  hostname: "127.0.0.1",
  port: 53,
  socket: {
    data(socket, query, port, address) {
      socket.send(responseTo(query), port, address);
    },
  },
});

const command = Bun.spawn(process.argv.slice(2), { stdout: "inherit", stderr: "inherit" });
process.exit(await command.exited);

export {};
