import type { Clock } from '@trunkline/kernel';
import { KINDS, type Kind, type Program, type Release, SERVICES, type ServiceName, type Step } from './program.js';
import { EventSystem } from './system.js';

/** Longer than a retry's backoff, and than the copy of skipped events. */
const SETTLE_MS = 15_000;

/** What a program has left for one service. */
export interface ServiceHistory {
  /** For each kind, the latest time at which the group can have got its first handler. */
  readonly handlerMs: Map<Kind, number>;
  /** Whether any release has had `from: 'latest'`. */
  mayDecline: boolean;
  /** The events that had not run after the deploy of all handlers, before a last one set `from: 'earliest'`. */
  pending: readonly number[];
}

/** Runs the steps of one program, and then lets every event run. */
export class Execution {
  readonly system: EventSystem;
  readonly services: Record<ServiceName, ServiceHistory> = { shop: emptyHistory(), billing: emptyHistory() };
  /** The signs of activity or of a problem after the last step. */
  readonly unrest: string[] = [];
  readonly #latest: Record<ServiceName, Release>;

  constructor(program: Program, timers: Clock) {
    this.system = new EventSystem(program, timers);
    this.#latest = { ...program.first };
  }

  /** Rejects if a step fails. */
  async run(): Promise<void> {
    const { system } = this;
    try {
      await system.operator.start();
      for (const service of SERVICES) await this.#recreate(service, this.#latest[service]);
      for (const step of system.program.steps) await this.#perform(step);
      await this.#finish();
    } finally {
      await system.close();
    }
  }

  async #perform(step: Step): Promise<void> {
    const { system } = this;
    if (step.type !== 'publish') system.record(JSON.stringify(step));
    switch (step.type) {
      case 'publish':
        return void (await Promise.all(step.events.map((event) => system.publish(step.by, event))));
      case 'block':
        return void system.blockedKeys[step.service].add(step.key);
      case 'unblock':
        return void system.blockedKeys[step.service].delete(step.key);
      case 'deploy':
        return await this.#deploy(step);
      case 'stop':
        return await this.#stop(step.service);
      case 'redrive':
        // A redrive before the deploy of the handler fails again, and by default the fourth would be left out.
        return void (await system.operator.deadLetters(`orders.${step.service}`).redrive({ maxRedrives: 100 }));
      case 'wait':
        return await system.sleep(step.ms);
      case 'jump':
        await system.sleep(2_000); // No request takes as long as a jump.
        for (const service of SERVICES) this.#noteHandlers(service);
        system.jumpedMs += step.ms;
    }
  }

  async #deploy({ service, release, strategy, instances, gapMs }: Step & { type: 'deploy' }): Promise<void> {
    const { system } = this;
    this.#latest[service] = release;
    this.services[service].mayDecline ||= release.from === 'latest';
    if (strategy === 'recreate') await this.#stop(service);
    let old = strategy === 'canary' ? 0 : system.instances[service].length;
    for (let started = 0; started < (strategy === 'canary' ? 1 : instances); started++) {
      await system.start(service, release);
      await system.sleep(gapMs);
      if (old-- > 0) await system.stopOldest(service);
    }
    while (old-- > 0) await system.stopOldest(service);
  }

  #recreate(service: ServiceName, release: Release): Promise<void> {
    return this.#deploy({ type: 'deploy', service, release, strategy: 'recreate', instances: 1, gapMs: 0 });
  }

  async #stop(service: ServiceName): Promise<void> {
    while (this.system.instances[service].length > 0) await this.system.stopOldest(service);
  }

  /** Call after the instances have run for a while. A kind counts as deployed once all of them have its handler. */
  #noteHandlers(service: ServiceName): void {
    const [instances, { handlerMs }] = [this.system.instances[service], this.services[service]];
    for (const kind of KINDS) {
      const isDeployed = instances.length > 0 && instances.every(({ release }) => release.kinds.includes(kind));
      if (isDeployed && !handlerMs.has(kind)) handlerMs.set(kind, this.system.clock.nowMs());
    }
  }

  /** Does what the manual and health ask of an operator: deploy the handlers, redrive, and set `from`. */
  async #finish(): Promise<void> {
    const { system } = this;
    for (const service of SERVICES) {
      system.blockedKeys[service].clear();
      await this.#recreate(service, { kinds: KINDS, from: this.#latest[service].from });
      await this.#perform({ type: 'redrive', service });
    }
    await this.#settle();
    for (const service of SERVICES) {
      this.#noteHandlers(service);
      const pending = system.events.filter(({ handledBy }) => !handledBy.includes(service));
      this.services[service].pending = pending.map(({ number }) => number);
      await this.#recreate(service, { kinds: KINDS, from: 'earliest' });
    }
    await this.#settle();
    await this.#observeRest();
  }

  /** Waits until no handler has finished for a while. */
  async #settle(): Promise<void> {
    const { system } = this;
    for (let rounds = 0, lines = -1; lines < system.trace.length; rounds++) {
      if (rounds > 20) throw new Error('the handlers never stop running');
      lines = system.trace.length;
      await system.sleep(SETTLE_MS);
    }
  }

  async #observeRest(): Promise<void> {
    const { system, unrest } = this;
    const before = system.writes;
    await system.sleep(SETTLE_MS);
    if (system.writes > before) unrest.push(`the idle services wrote ${system.writes - before} messages`);
    for (const { name, bus } of SERVICES.flatMap((service) => system.instances[service])) {
      const health = bus.health();
      if (health.status !== 'up') unrest.push(`${name} is not healthy: ${JSON.stringify(health)}`);
    }
    for (const service of SERVICES) {
      const letters = await Array.fromAsync(system.operator.deadLetters(`orders.${service}`).list());
      if (letters.some(({ isRedriven }) => !isRedriven)) unrest.push(`${service} has dead letters after their redrive`);
    }
  }
}

function emptyHistory(): ServiceHistory {
  return { handlerMs: new Map(), mayDecline: false, pending: [] };
}
