import type { Packable, ValueReader } from '../message-pack.js';

interface Call {
  readonly args: readonly Packable[];
  resolve(reader: ValueReader): void;
  reject(reason: unknown): void;
}

/**
 * Runs a script once for concurrent calls, because starting a script is most of its cost. The script gets the arguments
 * of all calls in order, and returns a result for each, or only for the first ones. See lua/lib/shared_calls.lua.
 */
export class SharedScript {
  readonly #unsent: Call[] = [];

  constructor(
    private readonly run: (args: readonly Packable[]) => Promise<ValueReader>,
    private readonly callsMax: number,
  ) {}

  /** `read` must consume exactly the result of this call. */
  call<T>(args: readonly Packable[], read: (reader: ValueReader) => T): Promise<T> {
    return new Promise((resolve, reject) => {
      const count = this.#unsent.push({ args, resolve: (reader) => resolve(read(reader)), reject });
      if (count === 1) queueMicrotask(() => void this.#send());
      if (count === this.callsMax) void this.#send();
    });
  }

  async #send(): Promise<void> {
    const calls = this.#unsent.splice(0);
    try {
      while (calls.length > 0) {
        const reader = await this.run(calls.flatMap(({ args }) => args));
        const count = reader.count();
        for (const call of calls.slice(0, count)) call.resolve(reader);
        calls.splice(0, count);
      }
    } catch (reason) {
      for (const call of calls) call.reject(reason);
    }
  }
}
