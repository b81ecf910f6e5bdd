import type { BusContext } from '../../core/context.js';
import type { EngineCombination } from '../../core/engine.js';
import { describeRole } from '../../core/engine-roles.js';
import { TrunklineError } from '../../core/errors/error.js';
import type { HandlerConsumer } from '../../pipeline/consume/handler-consumer.js';

interface TopicState {
  /** The sum of its end offsets on `rest`. */
  readonly end: number;
  readonly notice?: string;
  /** The login may not read it there, so it is not checked again. */
  readonly isDenied?: boolean;
}

/** Reports the subscribed topics that still gain events on `rest`. A finished move leaves their old events behind. */
export class MisplacedTopics {
  #states = new Map<string, TopicState>();
  readonly #createdMs: number;

  constructor(
    private readonly deps: Pick<BusContext, 'clock' | 'logger'>,
    private readonly consumers: () => Iterable<HandlerConsumer>,
  ) {
    this.#createdMs = deps.clock.nowMs();
  }

  get notices(): string[] {
    return [...this.#states.values()].flatMap(({ notice }) => notice ?? []);
  }

  async check({ engines, roleOf }: EngineCombination): Promise<void> {
    const specs = Array.from(this.consumers(), ({ spec }) => spec);
    const topics = new Set(specs.map(({ channel }) => channel).filter((channel) => roleOf(channel) === 'topics'));
    // The requests of a transport's pattern belong on `rest`.
    for (const { channel, hasCallers } of specs) if (hasCallers === true) topics.delete(channel);
    const states = new Map<string, TopicState>();
    for (const topic of topics) states.set(topic, await this.#checkTopic(engines, topic).catch(deniedState));
    this.#states = states;
  }

  async #checkTopic(engines: EngineCombination['engines'], topic: string): Promise<TopicState> {
    const { hasChannel, admin } = engines.rest.capabilities;
    const before = this.#states.get(topic);
    if (before?.isDenied === true) return before;
    if (!(await hasChannel(topic))) return { end: 0 };
    // The first check has no earlier offsets, so it looks for events that are newer than this bus.
    const ranges = await admin.offsetRanges(topic, before === undefined ? { sinceMs: this.#createdMs } : {});
    const sum = (bound: 'start' | 'end'): number => ranges.reduce((total, range) => total + range[bound], 0);
    const end = sum('end');
    if (end <= (before?.end ?? sum('start'))) return { end };
    const notice =
      `topic ${topic} still receives events on ${describeRole(engines, 'rest')}, where this process does not read it; ` +
      'give its publishers the same combined(), and keep a subscriber there until it has handled them';
    if (before?.notice === undefined) this.deps.logger.warn(notice);
    return { end, notice };
  }
}

function deniedState(reason: unknown): TopicState {
  if (reason instanceof TrunklineError && reason.code === 'ENGINE_REFUSED') return { end: 0, isDenied: true };
  throw reason;
}
