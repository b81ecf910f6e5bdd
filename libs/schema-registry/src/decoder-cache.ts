import type { Decoder } from './format.js';

/** The decoders of one codec by schema id. Concurrent lookups of an id share one load, and failures are not kept. */
export class DecoderCache<T> {
  readonly #decoders = new Map<number, Decoder<T>>();
  readonly #loading = new Map<number, Promise<Decoder<T>>>();

  constructor(
    private readonly sizeMax: number,
    private readonly create: (id: number) => Promise<Decoder<T>>,
  ) {}

  get(id: number): Decoder<T> | undefined {
    return this.#decoders.get(id);
  }

  load(id: number): Promise<Decoder<T>> {
    return this.#loading.getOrInsertComputed(id, () => this.#load(id));
  }

  async #load(id: number): Promise<Decoder<T>> {
    try {
      const decoder = await this.create(id);
      const [oldest] = this.#decoders.keys();
      if (oldest !== undefined && this.#decoders.size >= this.sizeMax) this.#decoders.delete(oldest);
      this.#decoders.set(id, decoder);
      return decoder;
    } finally {
      this.#loading.delete(id);
    }
  }
}
