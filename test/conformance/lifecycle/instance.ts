import { Bus, type BusOptions } from '@trunkline/bus';
import { type Clock, silentLogger } from '@trunkline/kernel';
import { nodeRandom } from '@trunkline/platform';
import type { Pattern, Registered } from './patterns.js';
import { TimerTracker } from './timer-tracker.js';

/** A bus with default settings, and a record of what it does. */
export class Instance {
  readonly bus: Bus;
  readonly timers = new TimerTracker();
  readonly runs: string[] = [];
  readonly warnings: string[] = [];
  readonly groups: { readonly channel: string; readonly group: string }[] = [];
  /** Each run waits for this, and ignores its signal. */
  blocker = Promise.resolve();
  hasUnsentTick = false;
  #registered: Registered | undefined;

  constructor(
    readonly pattern: Pattern,
    createEngine: (clock: Clock) => BusOptions['engine'],
    options: Pick<BusOptions, 'channelNames' | 'connectInBackground'>,
  ) {
    const warn = (message: string) => void this.warnings.push(message);
    const { clock } = this.timers;
    const engine = createEngine(clock);
    const publish = engine.publish.bind(engine);
    engine.publish = (...args) => {
      const published = publish(...args);
      published.catch(() => (this.hasUnsentTick ||= args[0].some(({ channel }) => channel.endsWith('.tl-schedules'))));
      return published;
    };
    this.bus = new Bus({
      ...options,
      service: 'shop',
      engine,
      clock,
      random: nodeRandom,
      logger: { ...silentLogger, warn, error: warn },
    });
  }

  register(): Registered {
    const run = (id: string) => {
      this.runs.push(id);
      return this.blocker;
    };
    this.#registered = this.use((bus) => this.pattern.register(bus, run));
    for (const { channel, group } of this.bus.health().lanes) if (group) this.groups.push({ channel, group });
    return this.#registered;
  }

  use<T>(action: (bus: Bus) => T): T {
    return this.timers.track(() => action(this.bus));
  }

  async start(): Promise<this> {
    await this.use((bus) => bus.start());
    return this;
  }

  async send(id: string): Promise<void> {
    await this.use((bus) => this.pattern.send?.(bus, id));
  }

  has(id: string): boolean {
    if (this.pattern.send === undefined) return this.runs.length > 0;
    return this.#registered?.has?.(id) ?? this.runs.includes(id);
  }
}
