import { channelFor, respondersGroup, workersGroup } from '@trunkline/kernel';
import { type Channels } from '../../core/channels.js';
import type { BusContext } from '../../core/context.js';
import type { Contract } from '../../core/contracts/contract.js';
import type { BusEngine, EngineCombination } from '../../core/engine.js';
import { describeRole } from '../../core/engine-roles.js';
import type { HandlerConsumer } from '../../pipeline/consume/handler-consumer.js';
import { MisplacedTopics } from './misplaced-topics.js';
import { PeriodicChecks } from './periodic-checks.js';
import { forwarderSubscription } from '../../queues/log-store/delays/delay-log.js';

const FIRST_CHECK_MS = 1_000;
const INTERVAL_MS = 30_000;

/**
 * Reports the queues and calls of this process that also exist on the topics' engine. A service without `combined` has
 * created them there, and its messages never reach the handlers of the others. It also runs the check of the topics.
 */
export class MisplacedChannels {
  readonly #found = new Map<string, Finding>();
  readonly #topics: MisplacedTopics;
  #stop: (() => void) | undefined;

  constructor(
    private readonly deps: Pick<BusContext, 'engine' | 'clock' | 'logger'> & { readonly channels: Channels },
    consumers: () => Iterable<HandlerConsumer>,
  ) {
    this.#topics = new MisplacedTopics(deps, consumers);
  }

  get notices(): string[] {
    return [...this.#found.values()].map(({ text }) => text).concat(this.#topics.notices);
  }

  start(): void {
    const { combination } = this.deps.engine.capabilities;
    if (combination === undefined) return;
    // The handlers and sends report an outage, and the next check tries again.
    const check = async (): Promise<void> =>
      void (await Promise.allSettled([this.#check(combination), this.#topics.check(combination)]));
    this.#stop = new PeriodicChecks(this.deps.clock, FIRST_CHECK_MS, INTERVAL_MS).add(check);
  }

  close(): void {
    this.#stop?.();
    this.#stop = undefined;
  }

  async #check({ engines }: EngineCombination): Promise<void> {
    const contracts = this.deps.channels.contracts.filter(({ kind }) => kind !== 'topic');
    if (contracts.length === 0) return;
    const existing = new Set((await engines.topics.capabilities.listChannels()).map(({ channel }) => channel));
    for (const contract of contracts) {
      const { name, kind } = contract;
      // A call's own channel may be there as a topic, for `trunkline/transport`.
      if (!existing.has(kind === 'queue' ? name : channelFor(name, 'control'))) {
        this.#found.delete(name);
        continue;
      }
      const finding = describe(engines, contract, await usageOf(engines.topics, contract, existing));
      if (this.#stop === undefined) return;
      if (finding.isInUse !== this.#found.get(name)?.isInUse) this.deps.logger.warn(finding.text);
      this.#found.set(name, finding);
    }
  }
}

interface Finding {
  readonly text: string;
  readonly isInUse: boolean;
}

/** A count is NaN if this process cannot read it. */
interface Usage {
  readonly backlog: number;
  readonly handlers: number;
}

async function usageOf(engine: BusEngine, { name, kind }: Contract, existing: ReadonlySet<string>): Promise<Usage> {
  const { lag, members } = engine.capabilities;
  const group = kind === 'queue' ? workersGroup(name) : respondersGroup(name);
  const channels = kind === 'queue' ? [name, channelFor(name, 'high')] : [name];
  const delayLogs = channels.map((channel) => channelFor(channel, 'delays'));
  const sources = [
    ...channels.map((channel) => [channel, group] as const),
    ...delayLogs.map((log) => [log, forwarderSubscription(log).mode.group] as const),
  ];
  const counted = (count: Promise<number>): Promise<number> => count.catch(() => NaN);
  let backlog = 0;
  for (const [channel, reader] of sources) if (existing.has(channel)) backlog += await counted(lag(channel, reader));
  return { backlog, handlers: await counted(members.count(name, group)) };
}

function describe(engines: EngineCombination['engines'], { name, kind }: Contract, usage: Usage): Finding {
  const [pattern, message, handler] = kind === 'queue' ? ['queue', 'job', 'worker'] : ['call', 'request', 'responder'];
  const amount = (count: number): string => (Number.isNaN(count) ? 'an unknown number of' : String(count));
  const isInUse = usage.backlog !== 0 || usage.handlers !== 0;
  const advice = isInUse
    ? `give every service that uses it the same combined(), and keep a ${handler} there until that backlog is 0`
    : `delete ${kind === 'queue' ? name : channelFor(name, 'control')} there once every service that uses it has combined()`;
  const counts = `${amount(usage.backlog)} unfinished ${message}(s) and ${amount(usage.handlers)} ${handler}(s)`;
  return {
    isInUse,
    text: `${pattern} ${name} also exists on ${describeRole(engines, 'topics')}, with ${counts}; ${advice}`,
  };
}
