import * as fc from 'fast-check';

export const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;
export const DAY_MS = 24 * HOUR_MS;

export const SERVICES = ['shop', 'billing'] as const;
/** Every release handles the first kind. Deploys add and remove the others. */
export const KINDS = ['placed', 'refunded', 'cancelled'] as const;

export type ServiceName = (typeof SERVICES)[number];
export type Kind = (typeof KINDS)[number];

/** A build of a service. Its contracts define only the kinds that it handles. */
export interface Release {
  readonly kinds: readonly Kind[];
  readonly from: 'earliest' | 'latest' | null;
}

export interface EventOptions {
  readonly kind: Kind;
  readonly key: string;
  /** How long each run of its handler takes. */
  readonly runMs: number;
}

export type Step =
  /** A service that lacks an event's kind, or has no instance, leaves that event to a third program. */
  | { readonly type: 'publish'; readonly by: ServiceName | null; readonly events: readonly EventOptions[] }
  /** While a key is blocked, each of its runs in the service fails and is retried. */
  | { readonly type: 'block' | 'unblock'; readonly service: ServiceName; readonly key: string }
  /** A `canary` adds one instance. `rolling` and `recreate` replace all, and wait `gapMs` after each start. */
  | {
      readonly type: 'deploy';
      readonly service: ServiceName;
      readonly release: Release;
      readonly strategy: 'rolling' | 'recreate' | 'canary';
      readonly instances: number;
      readonly gapMs: number;
    }
  | { readonly type: 'stop' | 'redrive'; readonly service: ServiceName }
  /** A `jump` moves only the wall clock, so that days pass without their timers. */
  | { readonly type: 'wait' | 'jump'; readonly ms: number };

/** One topic with kinds, two services that subscribe to it, and what happens to them. It is plain JSON. */
export interface Program {
  readonly partitions: number;
  readonly announcements: boolean;
  /** The time that a write takes to reach the server, and its response to return. */
  readonly latencyMs: number;
  readonly first: Readonly<Record<ServiceName, Release>>;
  readonly steps: readonly Step[];
}

const oneOf = fc.constantFrom;
const service = oneOf(...SERVICES);
const key = oneOf('ada', 'bob', 'cy', 'dee', 'eve');
const event = fc.record({ kind: oneOf(...KINDS), key, runMs: oneOf(0, 0, 20, 400) });
const release: fc.Arbitrary<Release> = fc.record({
  kinds: fc.subarray(KINDS.slice(1)).map((others) => [KINDS[0], ...others]),
  from: oneOf(null, null, 'earliest', 'latest'),
});

const WEIGHTED_STEPS: readonly (readonly [weight: number, fc.Arbitrary<Step>])[] = [
  [8, fc.record({ type: oneOf('publish'), by: oneOf(null, ...SERVICES), events: fc.array(event, { minLength: 1 }) })],
  [3, fc.record({ type: oneOf('block'), service, key })],
  [2, fc.record({ type: oneOf('unblock'), service, key })],
  [
    7,
    fc.record({
      type: oneOf('deploy'),
      service,
      release,
      strategy: oneOf('rolling', 'rolling', 'recreate', 'recreate', 'canary'),
      instances: oneOf(1, 1, 2, 3),
      gapMs: oneOf(0, 10, 1_010, 3_000),
    }),
  ],
  [1, fc.record({ type: oneOf('stop'), service })],
  [1, fc.record({ type: oneOf('redrive'), service })],
  [3, fc.record({ type: oneOf('wait'), ms: oneOf(100, 2_000, 2_000, 15_000, 150_000) })],
  [3, fc.record({ type: oneOf('jump'), ms: oneOf(20 * MINUTE_MS, 3 * HOUR_MS, 2 * DAY_MS) })],
];

const programs: fc.Arbitrary<Program> = fc.record({
  partitions: oneOf(1, 1, 2, 4),
  announcements: fc.boolean(),
  latencyMs: oneOf(0, 2, 30),
  first: fc.record({ shop: release, billing: release }),
  steps: fc.array(fc.oneof(...WEIGHTED_STEPS.map(([weight, arbitrary]) => ({ weight, arbitrary }))), {
    minLength: 12,
    maxLength: 36,
    size: 'max',
  }),
});

export async function programOf(seed: number): Promise<Program> {
  const [program] = await fc.sample(fc.noBias(programs), { seed, numRuns: 1 });
  return program!;
}
