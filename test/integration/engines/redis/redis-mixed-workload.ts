import { type Bus, json, queue, topic } from '@trunkline/bus';

/** Topics, and queues of every kind of sharing, that together run most scripts of the Redis engine. */
export class MixedWorkload {
  /** By channel and key, the numbers in the order of their first successful run. */
  readonly handled = new Map<string, Set<number>>();
  readonly #topics;
  readonly #queues;
  readonly #failedOnce = new Set<string>();
  #rounds = 0;

  constructor(copies: number) {
    const names = Array.from({ length: copies }, (_, index) => `shop${index}`);
    this.#topics = names.map((name) => topic(`${name}.orders`, json<number>(), { partitions: 2 }));
    this.#queues = names.flatMap((name) => [
      queue(`${name}.mail`, json<number>()),
      queue(`${name}.reports`, json<number>(), { partitions: 1, sharing: 'partitions' }),
    ]);
  }

  /** What `handled` holds once every message has run. */
  get expected(): Record<string, number[]> {
    const numbers = Array.from({ length: this.#rounds }, (_, round) => round);
    return Object.fromEntries([...this.#topics, ...this.#queues].map(({ name }) => [name, numbers]));
  }

  get actual(): Record<string, number[]> {
    return Object.fromEntries([...this.handled].map(([name, numbers]) => [name, [...numbers]]));
  }

  get isComplete(): boolean {
    return Object.keys(this.expected).every((name) => this.handled.get(name)?.size === this.#rounds);
  }

  /** The first attempt of each channel's second message fails. */
  handle(bus: Bus): void {
    const options = { retry: { attempts: 10 } };
    const handlerOf = (name: string) => (round: number) => {
      if (round === 1 && !this.#failedOnce.has(name)) {
        this.#failedOnce.add(name);
        throw new Error('planned failure');
      }
      this.handled.set(name, (this.handled.get(name) ?? new Set<number>()).add(round));
    };
    for (const each of this.#topics) bus.subscribe(each, handlerOf(each.name), options);
    for (const each of this.#queues) bus.work(each, handlerOf(each.name), options);
  }

  /** Sends the next number to every channel, always with the same key. */
  async sendRound(bus: Bus): Promise<void> {
    const round = this.#rounds++;
    await Promise.all([
      ...this.#topics.map((each) => bus.publish(each, round, { key: 'ada' })),
      ...this.#queues.map((each) => bus.enqueue(each, round, { key: 'ada' })),
    ]);
  }
}
