/**
 * Generations is an approximate LRU cache with constant cost per access. It holds between `max / 2` and `max` keys in
 * two maps. A key moves to the young map when it is used. When the young map is full, the old one is dropped and the
 * young one takes its place.
 *
 * Evicting the oldest entries of a single Map one by one is slower, because each search for the oldest has to skip the
 * entries deleted before.
 */
export class Generations<V> {
  private young = new Map<string, V>();
  private old = new Map<string, V>();
  /** The weight of all that was put into the young map. A deletion does not lower it. */
  private youngWeight = 0;

  constructor(
    private readonly max: number,
    /** Called with all entries that are dropped together. */
    private readonly forgotten: (entries: ReadonlyMap<string, V>) => void = () => undefined,
    /** A second limit, for entries of very different sizes. Each of the two maps may exceed its half by one entry. */
    private readonly weight?: { readonly max: number; of(value: V, key: string): number },
  ) {}

  /** Reads a value without marking it as used. */
  peek(key: string): V | undefined {
    return this.young.get(key) ?? this.old.get(key);
  }

  get(key: string): V | undefined {
    const found = this.young.get(key);
    if (found !== undefined) return found;

    const older = this.old.get(key);
    if (older !== undefined) this.set(key, older);
    return older;
  }

  set(key: string, value: V): void {
    this.old.delete(key);
    this.young.set(key, value);

    const { weight } = this;
    this.youngWeight += weight?.of(value, key) ?? 0;
    const isHeavy = weight !== undefined && this.youngWeight >= weight.max / 2;
    if (this.young.size < this.max / 2 && !isHeavy) return;

    const gone = this.old;
    this.old = this.young;
    this.young = new Map();
    this.youngWeight = 0;
    this.forgotten(gone);
  }

  delete(key: string): void {
    this.young.delete(key);
    this.old.delete(key);
  }

  clear(): void {
    this.young.clear();
    this.old.clear();
  }

  get size(): number {
    return this.young.size + this.old.size;
  }
}
