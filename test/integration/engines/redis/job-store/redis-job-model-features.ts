import type { JobWorker, LeaseReference, StoredJob, EngineQueue } from '@trunkline/bus/engine';
import type { JobMachine, JobRetention, JobSighting, MachineJob, Now } from '@trunkline/job-store';
import { fromUtf8, utf8 } from '@trunkline/kernel';

// The operations of redis-job-store-model.spec.ts that use lua/features.

export const TENANTS = ['a', 'B', 'a\0', '{é}', '😀', 't'.repeat(256)];
export const SETS = ['import', 'a', '{é}', 's'.repeat(256), 'x', 'y', 'z'];

export interface Context {
  readonly queue: EngineQueue;
  readonly worker: JobWorker;
  readonly machine: JobMachine;
  readonly now: () => Now;
  readonly below: (bound: number) => number;
  readonly chance: (share: number) => boolean;
  readonly oneOf: <T>(values: readonly T[]) => T;
  readonly anyId: () => string;
  readonly lease: () => LeaseReference;
  readonly revive: (lease: LeaseReference) => Promise<void>;
  readonly info: (job: StoredJob | MachineJob) => object;
}

/** Each returns the store's result and the model's. */
export type Operations = Record<string, () => Promise<readonly [unknown, unknown]>>;

export function featureOperations(context: Context, retention: JobRetention): Operations {
  const { queue, machine, oneOf } = context;
  return {
    ...tenantAndSetOperations(context),
    ...outputOperations(context),
    async retention() {
      const failed = oneOf([undefined, { keepMs: oneOf([0, 2_000, 1e6]), keepCount: oneOf([0, 2, 100]) }]);
      await (await queue.join({ retention: { ...retention, failed }, onRevoked: () => {} })).close();
      return [undefined, machine.setRetention({ ...retention, failed })];
    },
  };
}

export async function removeSettings({ tenants }: EngineQueue): Promise<void> {
  const change = { concurrency: null, rate: null, weight: null, isPaused: false, holdMs: null };
  for (const name of TENANTS) await tenants.change(name, change);
}

function tenantAndSetOperations({ queue: { tenants, sets }, machine, now, below, chance, oneOf }: Context): Operations {
  const rate = () => ({ count: oneOf([0.5, 3, 100]), perMs: 1_000 });
  const sometimes = <T>(value: T) => oneOf([undefined, undefined, null, value]);
  const page = (names: readonly string[]) => ({ limit: oneOf([1, 100]), after: oneOf([undefined, oneOf(names)]) });
  return {
    async changeTenant() {
      const name = oneOf(TENANTS);
      const change = {
        concurrency: sometimes(1 + below(4)),
        rate: sometimes(rate()),
        weight: sometimes(oneOf([1, 3, 7, 1_000])),
        isPaused: oneOf([undefined, false, false, true]),
        holdMs: sometimes(oneOf([0, 0.5, 2_000])),
      };
      return [await tenants.change(name, change), machine.changeTenant(name, change, now())];
    },
    async defaults() {
      const defaults = { concurrency: oneOf([undefined, 2, 5]), rate: oneOf([undefined, undefined, rate()]) };
      return [await tenants.setDefaults(defaults), machine.setTenantDefaults(defaults, now())];
    },
    async tenants() {
      const [name, query] = [oneOf(TENANTS), page(TENANTS)];
      return [
        [await tenants.get(name), await tenants.list(query)],
        [machine.tenant(name), machine.listTenants(query)],
      ];
    },
    async sets() {
      const [name, query] = [oneOf(SETS), page(SETS)];
      if (chance(0.1)) return [await sets.cancel(name), machine.cancelSet(name, now())];
      return [
        [await sets.get(name), await sets.list(query)],
        [machine.set(name), machine.listSets(query)],
      ];
    },
  };
}

function outputOperations(context: Context): Operations {
  const { queue, worker, machine, now, below, oneOf, anyId, lease, revive, info } = context;
  const signal = () => AbortSignal.timeout(10_000);
  const cursors: { store?: string; model?: string } = {};
  const stored = new Map<number, number>();
  const texts = (outputs: readonly { attempt: number; value: unknown }[]) =>
    outputs.map(({ attempt, value }) => `${attempt} ${fromUtf8(value as Uint8Array).slice(0, 20)}`);
  return {
    async checkpoint() {
      const [held, json] = [lease(), oneOf(['', `{"é":${below(100)}}`, 'é'.repeat(32_769)])];
      if (json.length > 32_768) await revive(held);
      return [await worker.checkpoint(held, json), machine.checkpoint(held.token, json)];
    },
    async emit() {
      const held = lease();
      const index = Math.max(0, (stored.get(held.token) ?? 0) - below(2));
      const items = Array.from({ length: below(4) }, () =>
        utf8(`${below(100)}`.padEnd(oneOf([0, 0, 0, 0, 0, 0, 262_144, 262_145]))),
      );
      const sized = items.map((value) => ({ value, bytes: value.length }));
      const { admission, keptCount } = machine.emit(held.token, index, sized);
      stored.set(held.token, (stored.get(held.token) ?? 0) + keptCount);
      return [await worker.emit(held, index, items), admission];
    },
    async watch() {
      const id = anyId();
      const offset = machine.lookup(id)?.offset ?? 0;
      const seen = oneOf<JobSighting | undefined>([undefined, { offset: offset + below(2), outputs: below(3) }]);
      const [report, expected] = [await queue.watch(id, seen, signal()), machine.report(id, seen)];
      return [
        report && [info(report.job), texts(report.outputs), report.outputCount],
        expected && [info(expected.job), texts(expected.outputs), expected.outputCount],
      ];
    },
    async updates() {
      const expected = machine.updates(cursors.model, now());
      // Without news the store would wait, so its current cursor must be the previous one.
      const isQuiet = cursors.model !== undefined && !expected.hasGap && expected.updates.length === 0;
      const { cursor, ...found } = await queue.updates(isQuiet ? undefined : cursors.store, signal());
      const result = isQuiet ? [cursor, cursors.store] : [found, { ...expected, cursor: undefined }];
      Object.assign(cursors, { store: cursor, model: expected.cursor });
      return [result[0], result[1]];
    },
  };
}
