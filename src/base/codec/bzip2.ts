/**
 * The parts of bzip2 that need no input: prefix codes, the CRC, and the inverse of the Burrows-Wheeler transform with
 * its last run-length step. Pure. Source: Julian Seward's bzip2 1.0, and Joe Tsai's description of its format.
 */

export const CODE_BITS_MAX = 20;

/** A prefix code, made from the length in bits of each symbol's code. */
export class PrefixCode {
  private readonly limit = new Int32Array(CODE_BITS_MAX + 2);
  private readonly offset = new Int32Array(CODE_BITS_MAX + 2);
  private readonly symbols: Uint16Array;
  readonly bitsMin: number;

  constructor(lengths: Uint8Array) {
    this.symbols = new Uint16Array(lengths.length);
    let bitsMin = CODE_BITS_MAX;
    let at = 0;
    let code = 0;

    for (let bits = 1; bits <= CODE_BITS_MAX; bits++) {
      this.offset[bits] = at - code;
      for (let symbol = 0; symbol < lengths.length; symbol++) {
        if (lengths[symbol] !== bits) continue;
        this.symbols[at] = symbol;
        at++;
        code++;
        bitsMin = Math.min(bitsMin, bits);
      }
      this.limit[bits] = code; // codes of this length are smaller
      code <<= 1;
    }

    this.bitsMin = bitsMin;
  }

  /** Returns the symbol of a code of `bits` bits, or -1 if the code is longer. */
  symbolOf(code: number, bits: number): number {
    return code < (this.limit[bits] as number) ? (this.symbols[code + (this.offset[bits] as number)] ?? -1) : -1;
  }
}

const POLYNOMIAL = 0x04c11db7;

/** Builds the 256-entry lookup table of bzip2's CRC-32, which takes the most significant bit first. */
export function bzip2CrcTable(): Uint32Array {
  const table = new Uint32Array(256);
  for (let i = 0; i < 256; i++) {
    let crc = i << 24;
    for (let bit = 0; bit < 8; bit++) crc = crc < 0 ? (crc << 1) ^ POLYNOMIAL : crc << 1;
    table[i] = crc >>> 0;
  }
  return table;
}

/**
 * Builds the inverse BWT links of a block incrementally. The low 8 bits of a link are the byte, the rest the next
 * position.
 */
export class BlockLinks {
  private readonly places = new Uint32Array(256);
  private done = 0;

  /**
   * Prepares to invert the Burrows-Wheeler transform of a block. `counts` says how often each byte occurs in the block.
   */
  constructor(
    private readonly links: Uint32Array,
    private readonly length: number,
    counts: Uint32Array,
  ) {
    for (let byte = 0, sum = 0; byte < 256; byte++) {
      this.places[byte] = sum;
      sum += counts[byte] as number;
    }
  }

  /** Links up to `max` positions. Returns how many it linked, 0 when the block is complete. */
  link(max: number): number {
    const { links, places, done } = this;
    const end = Math.min(this.length, done + max);

    for (let i = done; i < end; i++) {
      const byte = (links[i] as number) & 0xff;
      const place = places[byte] as number;
      places[byte] = place + 1;
      links[place] = ((links[place] as number) & 0xff) | (i << 8);
    }
    this.done = end;
    return end - done;
  }
}

/** Reads the bytes of a linked block in pieces, and expands its runs. */
export class BlockOutput {
  private place: number;
  private left: number;
  private last = -1;
  private equal = 0;
  private repeats = 0;
  private crc = 0xffffffff;

  constructor(
    private readonly links: Uint32Array,
    length: number,
    origin: number,
    private readonly table: Uint32Array,
  ) {
    this.left = length;
    this.place = (links[origin] as number) >>> 8;
  }

  /** Returns how many bytes of `out` it filled, 0 at the end of the block. */
  fill(out: Uint8Array): number {
    const { links, table } = this;
    let { place, left, last, equal, repeats, crc } = this;
    let at = 0;

    while (at < out.length) {
      if (repeats > 0) {
        repeats--;
      } else {
        if (left === 0) break;
        const link = links[place] as number;
        place = link >>> 8;
        left--;

        const byte = link & 0xff;
        if (equal === 4) {
          equal = 0;
          repeats = byte;
          continue;
        }
        equal = byte === last ? equal + 1 : 1;
        last = byte;
      }

      out[at] = last;
      at++;
      crc = (crc << 8) ^ (table[((crc >>> 24) ^ last) & 0xff] as number);
    }

    this.place = place;
    this.left = left;
    this.last = last;
    this.equal = equal;
    this.repeats = repeats;
    this.crc = crc;
    return at;
  }

  /** The CRC of all bytes read so far. */
  get checksum(): number {
    return ~this.crc >>> 0;
  }
}
