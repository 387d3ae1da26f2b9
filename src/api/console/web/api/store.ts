/** Store: a value outside of React that components can subscribe to (`ui/use-store.ts`). */

export class Store<T> {
  private readonly listeners = new Set<() => void>();

  constructor(private value: T) {}

  readonly get = (): T => this.value;

  set(value: T): void {
    this.value = value;
    for (const listener of [...this.listeners]) listener();
  }

  /** Returns the function that unsubscribes. */
  readonly subscribe = (listener: () => void): (() => void) => {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  };

  /** Resolves when the value satisfies `test`, now or later. */
  until(test: (value: T) => boolean): Promise<void> {
    return new Promise((resolve) => {
      const check = (): void => {
        if (!test(this.value)) return;
        unsubscribe();
        resolve();
      };

      const unsubscribe = this.subscribe(check);
      check();
    });
  }
}
