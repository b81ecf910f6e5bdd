import { deepStrictEqual } from 'node:assert';
import { expect, it } from '@jest/globals';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { SimRandom } from '@trunkline/test-support';
import { add, at, claim, replayed } from '../../test/machine-helpers.js';
import { JobMachine, resolveNotes, unpackOutput } from '../index.js';
import { runSteps } from '../table/steps.js';

const FIRST_HANDLE = 1_000_000;

/** A machine with a journal, and with a log of the values that it offloads. */
class Host {
  machine = new JobMachine({ isJournaled: true });
  journal: Uint8Array[] = [];
  values = new Map<number, Uint8Array>();
  #nextHandle = FIRST_HANDLE;

  readonly store = (value: Uint8Array): number => {
    this.values.set(this.#nextHandle, value.slice());
    return this.#nextHandle++;
  };

  /** Copies the values that the machine needs, and deletes all others. */
  applyRetention(): void {
    const { values } = this;
    this.values = new Map();
    const needed = this.machine.handlesBefore(Infinity).filter((handle) => handle >= FIRST_HANDLE);
    this.machine.relocate(new Map(needed.map((handle) => [handle, this.store(values.get(handle)!)])));
  }

  restart(): void {
    this.journal.push(...this.machine.takeChanges());
    this.machine = replayed(this.journal);
  }

  claim() {
    return claim(this.machine, { count: 2 }).map(({ offloadedCheckpoint: stored, ...lease }) =>
      stored === undefined ? lease : { ...lease, checkpoint: fromUtf8(this.values.get(stored.handle)!) },
    );
  }

  read(id: string, from: number) {
    const { offloaded, stack, ...job } = this.machine.lookup(id)!;
    const { outputs, outputCount } = this.machine.report(id, { offset: job.offset, outputs: from })!;
    return {
      job: JSON.stringify({ ...job, ...(offloaded && resolveNotes(offloaded, this.values)) }),
      stack: typeof stack === 'number' ? fromUtf8(this.values.get(stack)!) : stack,
      outputCount,
      outputs: outputs.map(({ attempt, value, indexInRange }) => {
        const bytes = typeof value === 'number' ? unpackOutput(this.values.get(value)!)[indexInRange!]!.value : value;
        return `${attempt} ${fromUtf8(bytes as Uint8Array)}`;
      }),
    };
  }
}

const itemOf = (text: string) => ({ value: utf8(text), bytes: utf8(text).length });

it.each([1, 2, 3, 4])(
  'changes nothing that a client sees, with snapshots, retention and restarts (seed %d)',
  (seed) => {
    const random = new SimRandom(seed);
    const [plain, swept] = [new Host(), new Host()];
    const both = <T>(operation: (host: Host) => T): T => {
      const expected = operation(plain);
      deepStrictEqual(operation(swept), expected);
      return expected;
    };
    const ids = ['a', 'b', 'c'];
    for (const id of ids) both(({ machine }) => add(machine, { id }));
    const leases: { token: number; emitted: number }[] = [];
    for (let step = 0; step < 500; step++) {
      const id = ids[random.below(ids.length)]!;
      const text = `${step} é ${'x'.repeat(random.below(80))}`;
      const error = { code: 'HANDLER_FAILED', text };
      const lease = leases.at(-1 - random.below(2)) ?? { token: 0, emitted: 0 };
      const { token } = lease;
      const items = [itemOf(text), itemOf(''), itemOf(text.repeat(random.chance(20) ? 500 : 1))];
      const emit = () => (lease.emitted += both(({ machine }) => machine.emit(token, lease.emitted, items)).keptCount);
      const operations = [
        emit,
        emit,
        () => both(({ machine }) => [machine.progress(token, text), machine.checkpoint(token, text)]),
        () =>
          both(({ machine }) =>
            machine.settle({ kind: 'retry', token, delayMs: 0, attempt: 2, error, stack: text }, at(0)),
          ),
        () => both(({ machine }) => machine.settle({ kind: 'fail', token, error }, at(0))),
        () => both(({ machine }) => add(machine, { id, corrects: machine.lookup(id)!.offset })),
        () => both(({ machine }) => [machine.change(id, 'retry', at(0)), machine.advance(at(0))]),
        () => leases.push(...both((host) => host.claim()).map((each) => ({ token: each.token, emitted: 0 }))),
        () => runSteps(swept.machine.offload(random.chance(70) ? swept.store : undefined)),
        () => swept.applyRetention(),
        () => swept.restart(),
        () => (swept.journal = [...swept.machine.snapshot()]),
      ];
      operations[random.below(operations.length)]!();
      const from = random.below(20);
      both((host) => host.read(id, from));
    }
    expect(swept.values.size).toBeGreaterThan(5);
  },
);

it('restores an offloaded range whose items a replay has grouped differently', () => {
  const host = new Host();
  add(host.machine, { id: 'a' });
  const { token } = host.claim()[0]!;
  const texts = Array.from({ length: 2_500 }, (_, index) => `${index}`);
  host.machine.emit(token, 0, texts.slice(0, 700).map(itemOf));
  host.machine.takeChanges();
  host.machine.emit(token, 700, texts.slice(700).map(itemOf));
  host.machine.emit(token, 2_500, [{ value: 5, bytes: 1 }]); // Keeps the last range in memory.
  host.journal = [...host.machine.snapshot()];
  runSteps(host.machine.offload(host.store));
  host.restart();
  for (const from of [0, 1_000, 1_500]) {
    expect(host.read('a', from).outputs).toEqual(texts.slice(from, from + 1_000).map((text) => `1 ${text}`));
  }
  expect(host.values.size).toBe(2);
});

it('offloads the errors that a replay has packed, and leaves little of a job that has failed ten times', () => {
  const host = new Host();
  const error = { code: 'HANDLER_FAILED', text: 'unavailable '.repeat(40) };
  for (let index = 0; index < 300; index++) add(host.machine, { id: `${index}` });
  for (let attempt = 2; attempt <= 11; attempt++) {
    host.machine.advance(at(0));
    for (const { token } of claim(host.machine, { count: 300 }))
      host.machine.settle({ kind: 'retry', token, delayMs: 0, attempt, error }, at(0));
  }
  const before = host.read('299', 0);
  host.restart();
  runSteps(host.machine.offload(host.store));
  expect(host.read('299', 0)).toEqual(before);
  expect(host.machine.grownBytes / 300).toBeLessThan(200);
});
