import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { VirtualClock, nodeRandom } from '@trunkline/platform';
import { Bus } from '../bus.js';
import { text } from '../core/contracts/codec.js';
import { call } from '../core/contracts/contract.js';
import type { OutgoingMessage } from '../core/engine.js';
import { HEADER } from '../core/messages/headers.js';
import { headerText } from '../core/messages/message.js';
import type { RequestOptions } from '../core/options/send-options.js';
import { busInternals } from '../runtime/bus-internals.js';

const Ping = call('ping', { request: text(), reply: text() });
const Versions = call('versions', { request: text(), reply: text(), broadcast: true });
const Rows = call.stream('rows', { request: text(), item: text() });
const Import = call.upload('import', { request: text(), part: text(), reply: text() });

type Step = 'start' | 'interceptor' | 'ensure' | 'publish' | 'subscribe';

let clock: VirtualClock;
let bus: Bus;
let silentStep: Step | undefined;
let resumed: Promise<void>;
let resume: () => void;
let published: string[];
let delaysMs: Partial<Record<Step, number>>;
let deadlines: Set<string | undefined>;

async function pass(step: Step): Promise<void> {
  if (step === silentStep) await resumed;
  const delayMs = delaysMs[step];
  if (delayMs !== undefined) await new Promise<void>((resolve) => clock.after(delayMs, resolve));
}

class SilentEngine extends MemoryEngine {
  override async start(): Promise<void> {
    await pass('start');
    await super.start();
  }

  override async ensure(...args: Parameters<MemoryEngine['ensure']>): Promise<void> {
    await pass('ensure');
    await super.ensure(...args);
  }

  override async subscribe(...args: Parameters<MemoryEngine['subscribe']>): ReturnType<MemoryEngine['subscribe']> {
    await pass('subscribe');
    return await super.subscribe(...args);
  }

  override async publish(messages: readonly OutgoingMessage[]): Promise<void> {
    published.push(...messages.map(({ channel }) => channel));
    for (const { headers } of messages) {
      if (headers.has(HEADER.deadline)) deadlines.add(headerText(headers, HEADER.deadline));
    }
    await pass('publish');
    await super.publish(messages);
  }
}

beforeEach(() => {
  clock = new VirtualClock();
  silentStep = undefined;
  resumed = new Promise((resolve) => (resume = resolve));
  published = [];
  delaysMs = {};
  deadlines = new Set();
  const engine = new SilentEngine({ clock });
  // A silent server cannot report that there is no responder.
  Object.assign(engine.capabilities, { members: { count: () => Promise.reject(new Error('no response')) } });
  bus = new Bus({
    service: 'shop',
    engine,
    clock,
    random: nodeRandom,
    sendInterceptors: [(next) => async (exchange) => (await pass('interceptor'), await next(exchange))],
  });
});
afterEach(async () => {
  resume();
  await Promise.all([bus.close(), clock.pass(1_000)]);
});

async function start(step: Step): Promise<void> {
  if (step === 'start') silentStep = step;
  bus.start().catch(() => {});
  await clock.pass(10);
  silentStep = step;
}

/** Starts every kind of call. The result receives the error code of each when it ends. */
function callAll(options: RequestOptions): Record<string, unknown> {
  const calls = {
    request: bus.request(Ping, 'x', options),
    gather: bus.gather(Versions, 'x', options),
    stream: bus.requestStream(Rows, 'x', options).next(),
    upload: bus.upload(Import, 'x', ['part'], options),
  };
  const outcomes: Record<string, unknown> = {};
  for (const [name, pending] of Object.entries(calls)) {
    pending.then(
      () => (outcomes[name] = 'resolved'),
      ({ code }) => (outcomes[name] = code),
    );
  }
  return outcomes;
}

const allWith = (code: string) => ({ request: code, gather: code, stream: code, upload: code });

describe.each(['start', 'interceptor', 'ensure', 'publish'] as const)('while the step "%s" hangs', (step) => {
  it('every call ends at its timeout, and is not sent afterwards', async () => {
    await start(step);
    const outcomes = callAll({ timeoutMs: 500 });
    await clock.pass(400);
    expect(outcomes).toEqual({});
    await clock.pass(200);
    expect(outcomes).toEqual(allWith('TIMED_OUT'));
    published = [];
    resume();
    await clock.pass(100);
    const late = published.filter((channel) => [Ping, Versions, Rows, Import].some(({ name }) => name === channel));
    if (step !== 'publish') expect(late).toEqual([]);
    expect(bus.health().pendingRequests).toBe(0);
  });

  it('every call ends when its signal is aborted', async () => {
    await start(step);
    const abort = new AbortController();
    const outcomes = callAll({ signal: abort.signal });
    await clock.pass(10);
    abort.abort();
    await clock.pass(1);
    expect(outcomes).toEqual(allWith('ABORTED'));
  });
});

it('counts the time before a request is sent toward its timeout', async () => {
  await start('interceptor');
  const outcomes = callAll({ timeoutMs: 500 });
  await clock.pass(400);
  resume();
  await clock.pass(50);
  expect(outcomes).toEqual({});
  await clock.pass(100);
  expect(outcomes).toMatchObject({ request: 'TIMED_OUT', gather: 'resolved', stream: 'TIMED_OUT' });
});

it.each([{ start: 200, interceptor: 200 }, { start: 400 }, { interceptor: 400 }])(
  'slow steps share one deadline with the wait for the reply: %j',
  async (delays) => {
    delaysMs = delays;
    bus.start().catch(() => {});
    const deadline = String(clock.nowMs() + 500);
    const outcomes = callAll({ timeoutMs: 500 });
    await clock.pass(490);
    expect(outcomes).toEqual({});
    await clock.pass(20);
    expect(outcomes).toEqual({ ...allWith('TIMED_OUT'), gather: 'resolved' });
    expect([...deadlines]).toEqual([deadline]);
  },
);

it("the timeout covers the wait for the process's own responders to start", async () => {
  busInternals(bus).handlerControl.hold();
  bus.respond(Ping, () => 'pong');
  bus.respond(Versions, () => '1');
  bus.respondStream(Rows, () => ['row']);
  bus.respondUpload(Import, () => 'done');
  await start('subscribe');
  const outcomes = callAll({ timeoutMs: 500 });
  await clock.pass(510);
  expect(outcomes).toEqual(allWith('TIMED_OUT'));
});
