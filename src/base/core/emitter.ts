/** Emitter passes events to its listeners, in the order in which they were added. */
export class Emitter<T = void> {
  private readonly listeners: ((event: T) => void)[] = [];

  listen(listener: (event: T) => void): void {
    this.listeners.push(listener);
  }

  emit(event: T): void {
    for (const listener of this.listeners) listener(event);
  }
}
