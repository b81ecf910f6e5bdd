import { expect } from '@jest/globals';
import { Bus, call, json, queue, topic } from '@trunkline/bus';
import { type KafkaOptions, kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';

const Events = topic('app.events', json<string>(), { partitions: 2 });
const Jobs = queue('app.jobs', json<string>(), { tracked: true, result: json<string>() });
const Render = Jobs.jobKind('render', json<string>(), { result: json<string>() });
// A log-based queue keeps its delayed jobs in a delay topic.
const Mails = queue('app.mails', json<string>(), { sharing: 'partitions', partitions: 1 });
const Echo = call('app.echo', { request: json<string>(), reply: json<string>(), partitions: 1 });
// The items of a stream travel through the caller's reply topic.
const Spell = call.stream('app.spell', { request: json<string>(), item: json<string>(), partitions: 1 });

const WAIT_MS = 60_000;
const HOUR_MS = 3_600_000;

const names = (prefix: string, count: number) => Array.from({ length: count }, (_, at) => `${prefix}-${at}`);
const contractOf = (id: string) => (/[03]$/.test(id) ? Render : Jobs);
const [FINISHED, WAITING, AT_RISK] = [names('finished', 6), names('waiting', 6), names('at-risk', 10)];

/** `host:port,host:port`, or the options of the engine. */
type Target = string | KafkaOptions;

/**
 * An application with events, jobs and calls, which judges a recovery. Its topics start with `app.`.
 *
 * Call `workBefore`, recover the cluster, and call `checkAfter`. Call `close` after the test.
 */
export class RecoveryApp {
  readonly #buses = new Set<Bus>();
  readonly #events: string[] = [];
  readonly #jobs: string[] = [];
  readonly #mails: string[] = [];
  #running: Bus | undefined;
  #checks = 0;

  /** Leaves handled and unread events, and completed, waiting, delayed and cancelled jobs. All of them must survive. */
  async workBefore(target: Target): Promise<void> {
    const service = await this.#start(target, true);
    await send(service, FINISHED);
    await this.#expectDone(service, FINISHED);
    await this.#stop(service);
    const sender = await this.#start(target, false);
    await send(sender, WAITING);
    for (const id of ['delayed', 'cancelled']) await sender.enqueue(Jobs, id, { id, delayMs: HOUR_MS });
    expect(await sender.job(Jobs, 'cancelled').cancel()).toBe(true);
    await this.#stop(sender);
  }

  /** Does more work, which the recovery may lose. With `keepsRunning`, the service is not restarted for the check. */
  async workAtRisk(target: Target, { keepsRunning = false } = {}): Promise<void> {
    const service = await this.#start(target, true);
    await send(service, AT_RISK);
    await this.#expectDone(service, [...WAITING, ...AT_RISK]);
    if (keepsRunning) this.#running = service;
    else await this.#stop(service);
  }

  /** Checks the old work, and that new work runs exactly once. A standby gets no queues, so it has no old jobs. */
  async checkAfter(target: Target, { hasOldJobs = true } = {}): Promise<void> {
    // The new records take the offsets of any lost ones before the service starts.
    const fresh = names(`new-${(this.#checks += 1)}`, 3 * AT_RISK.length);
    const sender = await this.#start(target, false);
    await send(sender, fresh);
    const service = this.#running ?? (await this.#start(target, true));
    await this.#expectDone(service, fresh);
    await expectAll('the unread events are handled', this.#events, WAITING);
    const history: string[] = [];
    for await (const { payload } of sender.history(Events)) history.push(payload);
    expect(history).toEqual(expect.arrayContaining([...FINISHED, ...WAITING]));
    if (hasOldJobs) await expectOldJobs(sender);
    if (hasOldJobs) await expectAll('the waiting mails are sent', this.#mails, WAITING);
    await eventually('health is up', async () => expect(service.health()).toMatchObject({ status: 'up' }));
    await Promise.all([this.#stop(sender), this.#stop(service)]);
    this.#running = undefined;

    expect({
      repeatedEvents: repeated(this.#events, fresh),
      repeatedJobs: repeated(this.#jobs, [...FINISHED, ...fresh]),
      hasCancelledJobRun: this.#jobs.includes('cancelled'),
    }).toEqual({ repeatedEvents: [], repeatedJobs: [], hasCancelledJobRun: false });
  }

  async close(): Promise<void> {
    await Promise.all([...this.#buses].map((bus) => bus.close()));
  }

  async #start(target: Target, hasHandlers: boolean): Promise<Bus> {
    const engine = kafka(typeof target === 'string' ? { brokers: target.split(',') } : target);
    const bus = new Bus({ service: 'app', engine, clock: nodeClock, random: nodeRandom });
    this.#buses.add(bus);
    if (hasHandlers) {
      const run = (id: string) => (this.#jobs.push(id), `done ${id}`);
      bus.subscribe(Events, (id) => void this.#events.push(id));
      bus.work(Jobs, run);
      bus.work(Render, run);
      bus.work(Mails, (id) => void this.#mails.push(id));
      bus.respond(Echo, (text) => text);
      bus.respondStream(Spell, async function* (text) {
        yield* text;
      });
    }
    await bus.start();
    return bus;
  }

  async #stop(bus: Bus): Promise<void> {
    await bus.drain(10_000);
    await bus.close();
    this.#buses.delete(bus);
  }

  async #expectDone(bus: Bus, ids: readonly string[]): Promise<void> {
    await expectAll('the events are handled', this.#events, ids);
    await expectAll('the mails are sent', this.#mails, ids);
    await expectResults(bus, ids);
    const text = ids.at(-1)!;
    expect(await bus.request(Echo, text)).toBe(text);
    let spelled = '';
    for await (const letter of bus.requestStream(Spell, text)) spelled += letter;
    expect(spelled).toBe(text);
  }
}

/** Sends an event and two jobs for each id. Some of the jobs have a kind, and some a short delay. */
async function send(bus: Bus, ids: readonly string[]): Promise<void> {
  await Promise.all(
    ids.flatMap((id, at) => [
      bus.publish(Events, id, { key: id }),
      bus.enqueue(Mails, id, { delayMs: at % 2 === 0 ? 0 : 200 }),
      bus.enqueue(contractOf(id), id, { id, delayMs: at % 2 === 0 ? 0 : 50 }),
    ]),
  );
}

async function expectOldJobs(bus: Bus): Promise<void> {
  await bus.job(Jobs, 'delayed').runNow();
  await expectResults(bus, [...FINISHED, ...WAITING, 'delayed']);
  expect(await bus.job(Jobs, 'cancelled').status()).toMatchObject({ state: 'cancelled' });
}

async function expectResults(bus: Bus, ids: readonly string[]): Promise<void> {
  const results = await Promise.all(ids.map((id) => bus.job(contractOf(id), id).result({ timeoutMs: WAIT_MS })));
  expect(results).toEqual(ids.map((id) => `done ${id}`));
}

function expectAll(what: string, handled: readonly string[], ids: readonly string[]): Promise<unknown> {
  return eventually(what, () => expect(ids.filter((id) => !handled.includes(id))).toEqual([]));
}

function eventually(what: string, check: () => unknown): Promise<unknown> {
  return until(what, async () => (await check(), true), WAIT_MS);
}

function repeated(handled: readonly string[], ids: readonly string[]): string[] {
  return ids.filter((id) => handled.indexOf(id) !== handled.lastIndexOf(id));
}
