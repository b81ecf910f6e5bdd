import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import { expect } from '@jest/globals';
import type { BusEngine } from '@trunkline/bus/engine';
import type { Clock } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import type { Framing } from './framing.js';
import { Instance } from './instance.js';
import type { Pattern } from './patterns.js';
import { RequestProxy } from './request-proxy.js';

/** Longer than a session, which the member of a lost connection may keep. */
export const RECOVERY_MS = 40_000;
/** Much shorter than a session, so a member that has not left is still counted. */
export const RELEASE_MS = 1_500;
const BRIEF_OUTAGE_MS = 300;

export interface Server {
  readonly port: number;
  readonly framing: Framing;
  createEngine(port: number, clock: Clock): BusEngine;
  close(): Promise<void>;
}

let trials = 0;

/** One run of a scenario, on channels of its own, with a fault at one request. */
export class Trial {
  readonly proxy: RequestProxy;
  /** The requests of the swept operation, up to the fault. */
  readonly requests: string[] = [];
  onFault = (): void => {};
  readonly #channelNames = { prefix: `t${++trials}.` };
  readonly #instances: Instance[] = [];

  /** `point` counts from 1. With `Infinity` there is no fault, and the trial counts the requests. */
  constructor(
    private readonly server: Server,
    private readonly pattern: Pattern,
    private readonly point: number,
    proxyPort: number,
  ) {
    this.proxy = new RequestProxy(server.framing, { server: server.port, proxy: proxyPort });
  }

  /** The bus under test, which connects through the proxy. */
  subject(connectInBackground = false): Instance {
    return this.#add(this.proxy.ports.proxy, connectInBackground);
  }

  /** Another instance of the service, which no fault affects. */
  peer(): Instance {
    return this.#add(this.server.port, false);
  }

  /** Runs `operation`, injects `fault` at the trial's request if the operation gets that far, and waits for both. */
  async inject(fault: () => unknown, operation: () => Promise<unknown>): Promise<void> {
    let injected: Promise<unknown> | undefined;
    this.proxy.onRequest = (name) => {
      if (injected !== undefined || this.requests.push(name) < this.point) return;
      injected = Promise.resolve(fault());
      injected.catch(() => {}); // It is awaited below.
      this.onFault();
    };
    try {
      await within(RECOVERY_MS, 'the operation', operation());
    } finally {
      this.proxy.onRequest = () => {};
      await injected;
    }
  }

  async cutBriefly(): Promise<void> {
    this.proxy.cut();
    await sleep(BRIEF_OUTAGE_MS);
    await this.proxy.listen();
  }

  /** Asserts that a closed bus has no socket or timer, and runs nothing. */
  async expectNothingLeft({ bus, timers, runs }: Instance): Promise<void> {
    const runsAtClose = [...runs];
    // A shutdown that has reached its deadline resolves in the same event-loop tick as its last steps. An immediate
    // check could see a timer that one of them is about to clear.
    await setImmediate();
    const isReleased = () => this.proxy.connections === 0 && timers.pending().length === 0;
    await until('the release', isReleased, RELEASE_MS).catch(() => {}); // The assertion names what is left.
    const stacks = timers.pending().map(({ stack }) => stack);
    const left = { state: bus.health().state, sockets: this.proxy.connections, timers: stacks, runs };
    expect(left).toEqual({ state: 'closed', sockets: 0, timers: [], runs: runsAtClose });
  }

  async expectNoMember({ groups }: Instance): Promise<void> {
    const engine = this.server.createEngine(this.server.port, nodeClock);
    await engine.start();
    try {
      for (const { channel, group } of groups) {
        const isEmpty = async () => (await engine.capabilities.members.count(channel, group)) === 0;
        await until(`${group} has no member`, isEmpty, RELEASE_MS);
      }
    } finally {
      await engine.close();
    }
  }

  async close(): Promise<void> {
    const closing = Promise.all(this.#instances.map(({ bus }) => bus.close()));
    await within(RECOVERY_MS, 'the clean-up', closing).finally(() => this.proxy.cut());
  }

  #add(port: number, connectInBackground: boolean): Instance {
    const createEngine = (clock: Clock) => this.server.createEngine(port, clock);
    const instance = new Instance(this.pattern, createEngine, {
      connectInBackground,
      channelNames: this.#channelNames,
    });
    this.#instances.push(instance);
    return instance;
  }
}

export async function within(limitMs: number, what: string, promise: Promise<unknown>): Promise<void> {
  const isLate = await Promise.race([promise.then(() => false), sleep(limitMs, true, { ref: false })]);
  if (isLate) throw new Error(`${what} took more than ${limitMs} ms`);
}
