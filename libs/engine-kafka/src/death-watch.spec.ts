import { beforeEach, expect, it } from '@jest/globals';
import type { AssignedPartition, Delivery } from '@trunkline/bus';
import { type TopicPartition, nameOfPartition } from '@trunkline/client';
import { silentLogger } from '@trunkline/kernel';
import { ManualClock } from '@trunkline/testing';
import { DeathWatch } from './death-watch.js';
import { Solitude } from './solitude.js';

const MAIL = { topic: 'mail', partition: 0 };
const BILLS = { topic: 'bills', partition: 0 };

/** A process with two subscriptions. What was committed outlives it. */
class Process {
  readonly clock = new ManualClock();
  readonly running = new Map<string, { readonly delivery: Delivery; readonly finish: () => void }>();
  readonly #solitude = new Solitude(this.clock);
  readonly #watches = new Map<string, DeathWatch>();
  readonly #inFlight = new Map<string, number>();

  constructor(
    readonly self: string,
    readonly committed: Map<string, string>,
    isTransactional = false,
  ) {
    for (const partition of [MAIL, BILLS]) {
      const { topic } = partition;
      const inFlight = this.#inFlight;
      this.#solitude.add({
        get inFlight() {
          return inFlight.get(topic) ?? 0;
        },
      });
      const watch: DeathWatch = new DeathWatch({
        self,
        solitude: this.#solitude,
        isTransactional,
        logger: silentLogger,
        deliver: (delivery) =>
          new Promise((finish) => this.running.set(`${delivery.channel} ${delivery.offset}`, { delivery, finish })),
        commit: async (place) => void committed.set(nameOfPartition(place), watch.words(place)),
      });
      this.#watches.set(topic, watch);
      const words = watch.take(partition, 0, committed.get(nameOfPartition(partition)) ?? '');
      if (words !== undefined) committed.set(nameOfPartition(partition), words);
    }
  }

  /** As a dispatcher does. */
  begin({ topic: channel, partition }: TopicPartition, offset: number): void {
    const delivery = {
      channel,
      partition,
      offset,
      key: null,
      value: null,
      headers: new Map(),
      timestampMs: 0,
      attempt: 1,
    };
    const count = (by: number): void => {
      this.#inFlight.set(channel, (this.#inFlight.get(channel) ?? 0) + by);
      if (by < 0) this.#solitude.settled();
    };
    count(1);
    const settled = (): void => count(-1);
    this.#watches.get(channel)!.deliver(delivery).then(settled, settled);
  }

  async finish(name: string): Promise<void> {
    this.running.get(name)!.finish();
    this.running.delete(name);
    await this.settle();
  }

  async pass(ms: number): Promise<void> {
    this.clock.advance(ms);
    await this.settle();
  }

  /** Everything that needs no time has happened. */
  async settle(): Promise<readonly string[]> {
    await new Promise((resolve) => setImmediate(resolve));
    return [...this.running.keys()];
  }

  watch({ topic }: TopicPartition): DeathWatch {
    return this.#watches.get(topic)!;
  }
}

let committed: Map<string, string>;
beforeEach(() => {
  committed = new Map();
});

/** Processes that begin all of these at once and end, one after the other. */
async function die(count: number, ...offsets: readonly number[]): Promise<void> {
  for (let left = count; left > 0; left--) {
    const process = new Process(`dead-${left}`, committed);
    for (const offset of offsets) process.begin(MAIL, offset);
    await process.settle();
  }
}

it('writes down nothing while nobody has died', async () => {
  const process = new Process('a', committed);
  process.begin(MAIL, 0);
  expect(await process.settle()).toEqual(['mail 0']);
  expect(committed.get('mail/0')).toBe('trunkline holder=a');
});

it('a message begins after it was written down, once a process has died', async () => {
  await die(1, 0);
  const process = new Process('b', committed);
  process.begin(MAIL, 0);
  process.begin(MAIL, 1);
  expect(await process.settle()).toEqual(['mail 0', 'mail 1']);
  expect(committed.get('mail/0')).toBe('trunkline holder=b begun=0,1');
});

it('of those that two processes died with one runs at a time, and nothing beside it', async () => {
  await die(3, 0, 1);
  const process = new Process('c', committed);
  for (const offset of [0, 1, 2]) process.begin(MAIL, offset);
  process.begin(BILLS, 0);
  expect(await process.settle()).toEqual(['mail 0']);
  expect(committed.get('mail/0')).toBe('trunkline holder=c begun=0 deaths=0:2,1:2');
  await process.finish('mail 0');
  expect(await process.settle()).toEqual(['mail 1']);
  await process.finish('mail 1');
  expect(await process.settle()).toEqual(['mail 2', 'bills 0']);
  expect(committed.get('mail/0')).toBe('trunkline holder=c begun=2');
});

it('only the one that was alone is counted further, and its deaths are told', async () => {
  await die(6, 0, 1);
  const process = new Process('d', committed);
  process.begin(MAIL, 0);
  await process.settle();
  expect(process.running.get('mail 0')?.delivery.deaths).toBe(5);
  expect(committed.get('mail/0')).toBe('trunkline holder=d begun=0 deaths=0:5,1:2');
});

it('the guilty one is found among hundreds as soon as among few', async () => {
  const left = new Set(Array.from({ length: 300 }, (_, offset) => offset));
  const fatal = 299;
  let told = 0;
  let died = 0;
  for (; told < 5; died++) {
    const process = new Process(`victim-${died}`, committed);
    for (const offset of left) process.begin(MAIL, offset);
    let running = await process.settle();
    while (!running.includes(`mail ${fatal}`)) {
      left.delete(Number(running[0]!.slice('mail '.length)));
      await process.finish(running[0]!);
      running = await process.settle();
    }
    told = process.running.get(`mail ${fatal}`)?.delivery.deaths ?? 0;
  }
  expect(died).toBeLessThanOrEqual(7);
});

it('whoever was alone and is through is not written down any more when the next begins', async () => {
  committed.set('mail/0', 'trunkline deaths=0:2').set('bills/0', 'trunkline deaths=0:2');
  const process = new Process('j', committed);
  process.begin(MAIL, 0);
  process.begin(BILLS, 0);
  expect(await process.settle()).toEqual(['mail 0']);
  await process.finish('mail 0');
  expect(await process.settle()).toEqual(['bills 0']);
  expect([...committed.values()]).toEqual(['trunkline holder=j', 'trunkline holder=j begun=0 deaths=0:2']);
});

it('waits for what runs before it lets one run alone, but not for long', async () => {
  committed.set('mail/0', 'trunkline deaths=0:2');
  const process = new Process('e', committed);
  process.begin(BILLS, 0);
  await process.settle();
  process.begin(MAIL, 0);
  expect(await process.settle()).toEqual(['bills 0']);
  await process.pass(10_000);
  expect(await process.settle()).toEqual(['bills 0', 'mail 0']);
});

it('after a minute others run beside it, and it is not blamed any more', async () => {
  committed.set('mail/0', 'trunkline deaths=0:2');
  const process = new Process('f', committed);
  process.begin(MAIL, 0);
  await process.settle();
  process.begin(BILLS, 0);
  expect(await process.settle()).toEqual(['mail 0']);
  await process.pass(60_000);
  expect(await process.settle()).toEqual(['mail 0', 'bills 0']);
  expect(committed.get('mail/0')).toBe('trunkline holder=f deaths=0:2');
});

it('the one that is given up stays so while an earlier one is not finished, whoever has the partition then', async () => {
  committed.set('mail/0', 'trunkline deaths=1:5');
  const process = new Process('m', committed);
  process.begin(MAIL, 1);
  await process.settle();
  await process.finish('mail 1'); // Its dead letter is written.
  const next = new Process('n', committed);
  next.begin(MAIL, 1);
  await next.settle();
  expect(next.running.get('mail 1')?.delivery.deaths).toBe(5);
});

it('what waits does not begin when its partition goes', async () => {
  committed.set('mail/0', 'trunkline deaths=0:2');
  const process = new Process('g', committed);
  process.begin(MAIL, 0);
  await process.settle();
  process.begin(BILLS, 0);
  await process.settle();
  process.watch(BILLS).leave([BILLS]);
  await process.finish('mail 0');
  expect(await process.settle()).toEqual([]);
});

it('what waits for the others to finish before it runs alone does not begin when its partition goes', async () => {
  committed.set('mail/0', 'trunkline deaths=0:2');
  const process = new Process('k', committed);
  process.begin(BILLS, 0);
  await process.settle();
  process.begin(MAIL, 0);
  await process.settle();
  process.watch(MAIL).leave([MAIL]);
  await process.settle();
  process.begin(BILLS, 1); // Nobody is to be alone any more.
  expect(await process.settle()).toEqual(['bills 0', 'bills 1']);
  await process.pass(10_000);
  expect(await process.settle()).toEqual(['bills 0', 'bills 1']);
});

it('what is just written down does not begin when its partition goes meanwhile', async () => {
  await die(1, 0);
  const process = new Process('l', committed);
  process.begin(MAIL, 0);
  process.watch(MAIL).leave([MAIL]);
  expect(await process.settle()).toEqual([]);
});

it('whoever lets go in order takes back what it had begun, and not what others died with', async () => {
  await die(2, 0);
  const process = new Process('h', committed);
  process.begin(MAIL, 1);
  await process.settle();
  expect(process.watch(MAIL).left(MAIL)).toBe('trunkline deaths=0:1');
});

it('writes down less again when what may have run is through', async () => {
  await die(1, 0);
  const process = new Process('i', committed);
  process.watch(MAIL).moved({ channel: 'mail', partition: 0, position: 1_000 } as AssignedPartition);
  process.watch(BILLS).moved({ channel: 'bills', partition: 0, position: 1_000 } as AssignedPartition);
  process.begin(MAIL, 1_000);
  expect(await process.settle()).toEqual(['mail 1000']);
  expect(committed.get('mail/0')).toBe('trunkline holder=i');
});

it('in transactions the first message is written down, and nothing once it has run', async () => {
  const process = new Process('t', committed, true);
  expect(committed.get('mail/0')).toBeUndefined();
  process.begin(MAIL, 0);
  await process.settle();
  expect(committed.get('mail/0')).toBe('trunkline holder=t begun=0');
  expect(process.watch(MAIL).words(MAIL)).toBe('trunkline holder=t begun=0');
  committed.set('mail/0', ''); // By its transaction.
  await process.finish('mail 0');
  process.begin(MAIL, 1);
  expect(await process.settle()).toEqual(['mail 1']);
  expect(committed.get('mail/0')).toBe('');
  expect(process.watch(MAIL).left(MAIL)).toBeUndefined();
});
