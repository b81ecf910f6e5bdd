// The guarantees, and where they do not hold. The suite runs every other combination, and the reference shows these.
// The test reporter imports this source file before anything is built, so it must not import workspace code.

export const PATTERNS = ['events', 'jobs', 'calls', 'transport events', 'transport requests'] as const;
export type Pattern = (typeof PATTERNS)[number];
export type EngineName = 'memory' | 'embedded' | 'broker' | 'apache' | 'redis' | 'combined';

export const GUARANTEES = {
  scaleOut: 'A long run stays with its instance when another starts',
  blocking: 'A handler that blocks the event loop for 20 s runs once',
  shutdown: "A run of 16 s finishes once, before Nest's shutdown hooks",
  unnoticedAbort: 'A run that cannot have noticed an abort succeeds',
  hung: 'A hung handler stops only its own key and slot',
  filter: 'A filter that returns an `Error` has not handled the failure',
  silent: 'A frozen instance does not hold up a new one',
  repeat: 'A run that a crash interrupts is repeated, logged and counted',
  idleCrashes: 'Crashes of an idle instance count against no message',
  poison: 'Only the message that causes crashes is dead-lettered',
} as const;
export type Guarantee = keyof typeof GUARANTEES;

export interface Exception {
  readonly guarantees: readonly Guarantee[];
  /** Default: all. */
  readonly engines?: readonly EngineName[];
  /** Default: all. */
  readonly patterns?: readonly Pattern[];
  /** The reference shows only this text, so it names the engines and patterns. */
  readonly reason: string;
}

export const EXCEPTIONS: readonly Exception[] = [
  {
    guarantees: ['blocking', 'silent', 'repeat', 'idleCrashes', 'poison'],
    engines: ['memory'],
    reason: '`memory()` blocks, freezes and crashes with its only process.',
  },
  {
    guarantees: ['poison'],
    patterns: ['calls', 'transport requests'],
    reason: 'A request has no dead letter. If its responders keep crashing, its caller gets an error.',
  },
  {
    guarantees: ['blocking'],
    engines: ['apache'],
    patterns: ['calls', 'transport requests'],
    reason: 'Apache Kafka removes a responder that misses its session of 10 s, even if its connection is open.',
  },
  {
    guarantees: ['silent'],
    engines: ['apache'],
    patterns: ['events', 'jobs', 'transport events'],
    reason: 'A new subscriber or worker starts, but Apache Kafka first waits for the session of the frozen one, 45 s.',
  },
  {
    guarantees: ['silent'],
    engines: ['combined'],
    patterns: ['events', 'transport events'],
    reason: 'With `combined()`, only subscribers wait for that session, because their topics are on Apache Kafka.',
  },
  {
    guarantees: ['hung'],
    engines: ['apache'],
    patterns: ['jobs'],
    reason: 'On Apache Kafka, a worker stops reading a partition when 1,000 of its jobs wait behind a hung one.',
  },
  {
    guarantees: ['repeat'],
    engines: ['apache'],
    patterns: ['calls', 'transport requests'],
    reason: 'On Apache Kafka, which has no router, a repeated request is not logged or counted.',
  },
];

export function exceptionOf(guarantee: Guarantee, engine: EngineName, pattern: Pattern): Exception | undefined {
  return EXCEPTIONS.find(
    ({ guarantees, engines = [engine], patterns = PATTERNS }) =>
      guarantees.includes(guarantee) && engines.includes(engine) && patterns.includes(pattern),
  );
}
