import type { WorkOptions } from '@trunkline/bus';
import { SeededRandom } from '@trunkline/platform';

const ACTIONS = [
  'addTenant',
  'addWorker',
  'breakKind',
  'occupyWorkers',
  'pauseQueue',
  'pauseTenant',
  'replaceWorker',
  'startOtherKind',
  'stepClock',
] as const;

export type Action = (typeof ACTIONS)[number];

export interface Scenario {
  readonly tracked: boolean;
  readonly hasKeys: boolean;
  readonly workers: number;
  readonly options: WorkOptions & { readonly concurrency: number };
  readonly actions: readonly Action[];
}

/** A random combination of options and operators' actions. All rates are per `periodMs`. */
export function scenarioOf(seed: number, periodMs: number): Scenario {
  const random = new SeededRandom(seed);
  const oneOf = <T>(...values: readonly T[]): T => values[random.below(values.length)]!;
  const rate = { count: oneOf(2, 4), perMs: periodMs, global: oneOf(false, false, true) };
  const bySite: WorkOptions = { rate: { ...rate, by: (message) => message.header('site') ?? '' } };
  const options = {
    concurrency: oneOf(2, 8, 16),
    ...oneOf<WorkOptions>({}, { rate }, bySite, bySite),
    ...oneOf<WorkOptions>({}, {}, { globalConcurrency: 6 }),
    ...oneOf<WorkOptions>({}, {}, { tenantConcurrency: oneOf(1, 3) }),
    ...oneOf<WorkOptions>({}, { tenantRate: { count: oneOf(2, 5), perMs: periodMs } }),
    ...oneOf<WorkOptions>({}, { breaker: true }),
  };
  const unused = [...ACTIONS];
  const actions = Array.from({ length: 3 }, () => unused.splice(random.below(unused.length), 1)[0]!);
  return { tracked: oneOf(true, false), hasKeys: oneOf(true, false, false), workers: oneOf(1, 2), options, actions };
}
