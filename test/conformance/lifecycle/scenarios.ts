import { expect } from '@jest/globals';
import { json, topic } from '@trunkline/bus';
import { until } from '@trunkline/test-support';
import type { Instance } from './instance.js';
import { RECOVERY_MS, type Trial, within } from './trial.js';

const IDLE_CLOSE_MS = 10_000;
const SHUTDOWN_MS = 29_000;
const Audit = topic('audit', json<string>());

type Outage = 'cut' | 'silence';
type Start = 'awaited' | 'background' | 'late';

export interface Scenario {
  readonly name: string;
  readonly run: (trial: Trial) => Promise<void>;
  /** How long a trial may be idle after its fault. Default: it is busy. */
  readonly idleMs?: number;
  /** Default: all. */
  readonly patterns?: readonly string[];
}

export const SCENARIOS: readonly Scenario[] = [
  { name: 'start, closed', run: (trial) => closeDuringStart(trial, 'awaited') },
  { name: 'start, cut and closed', run: (trial) => closeDuringStart(trial, 'awaited', 'cut'), idleMs: IDLE_CLOSE_MS },
  { name: 'start, cut briefly', run: (trial) => cutDuringStart(trial, 'awaited') },
  {
    name: 'background start, silent and closed',
    run: (trial) => closeDuringStart(trial, 'background', 'silence'),
    idleMs: IDLE_CLOSE_MS,
  },
  { name: 'late handler, closed', run: (trial) => closeDuringStart(trial, 'late') },
  { name: 'late handler, cut briefly', run: (trial) => cutDuringStart(trial, 'late') },
  { name: 'first send, cut briefly', run: cutDuringFirstSend, patterns: ['events', 'jobs', 'tracked jobs', 'calls'] },
  { name: 'idle close, cut', run: (trial) => outageDuringClose(trial, 'cut'), idleMs: IDLE_CLOSE_MS },
  { name: 'idle close, silent', run: (trial) => outageDuringClose(trial, 'silence'), idleMs: IDLE_CLOSE_MS },
  { name: 'shutdown, closed', run: closeDuringShutdown },
  { name: 'shutdown, cut briefly', run: cutDuringShutdown },
  { name: 'shutdown, cut', run: (trial) => outageDuringShutdown(trial, 'cut'), idleMs: SHUTDOWN_MS },
  { name: 'shutdown, silent', run: (trial) => outageDuringShutdown(trial, 'silence'), idleMs: SHUTDOWN_MS },
];

async function closeDuringStart(trial: Trial, start: Start, outage?: Outage): Promise<void> {
  const subject = trial.subject(start === 'background');
  if (start === 'late') await subject.start();
  const fault = () => {
    if (outage !== undefined) trial.proxy[outage]();
    return close(subject);
  };
  await trial.inject(fault, () => {
    const handler = subject.register();
    return Promise.allSettled([subject.start(), subject.use(() => handler.ready())]);
  });
  await close(subject);
  await trial.expectNothingLeft(subject);
  if (outage !== undefined) return;
  await trial.expectNoMember(subject);
  expect(subject.warnings).toEqual([]);
}

async function cutDuringStart(trial: Trial, start: Start): Promise<void> {
  const subject = trial.subject();
  if (start === 'late') await subject.start();
  await trial.inject(
    () => trial.cutBriefly(),
    async () => {
      const handler = subject.register();
      await subject.start();
      await subject.use(() => handler.ready()).catch(() => {}); // A late handler keeps trying even then.
    },
  );
  const isUp = () => expect(subject.bus.health()).toMatchObject({ status: 'up' }) === undefined;
  await until('health is up', isUp, RECOVERY_MS);
  await subject.send('first');
  await received(subject, 'first');
  await close(subject);
  expectNoRepeats(subject);
  await trial.expectNothingLeft(subject);
}

async function cutDuringFirstSend(trial: Trial): Promise<void> {
  const [subject, peer] = await Promise.all([trial.subject().start(), startHandler(trial.peer())]);
  await trial.inject(
    () => trial.cutBriefly(),
    () => subject.send('first'),
  );
  await subject.send('second');
  await received(peer, 'second');
  expect(peer.runs).toEqual(['first', 'second']);
  await close(subject);
  await trial.expectNothingLeft(subject);
}

async function outageDuringClose(trial: Trial, outage: Outage): Promise<void> {
  const subject = await startHandler(trial.subject());
  await trial.inject(
    () => trial.proxy[outage](),
    () => close(subject),
  );
  await trial.expectNothingLeft(subject);
}

async function closeDuringShutdown(trial: Trial): Promise<void> {
  const { subject, peer, isStored } = await shutDown(trial, close);
  await trial.expectNoMember(subject);
  expect({ isStored, stored: await readAudit(peer) }).toEqual({ isStored: true, stored: ['last'] });
}

async function cutDuringShutdown(trial: Trial): Promise<void> {
  const { subject, peer, isStored } = await shutDown(trial, () => trial.cutBriefly());
  expect({ isStored, stored: await readAudit(peer) }).toEqual({ isStored: true, stored: ['last'] });
  await startHandler(peer);
  await peer.send('second');
  await received(peer, 'second');
  expectNoRepeats(subject, peer);
}

async function outageDuringShutdown(trial: Trial, outage: Outage): Promise<void> {
  const { subject, peer, isStored } = await shutDown(trial, () => trial.proxy[outage]());
  if (isStored) expect(await readAudit(peer)).toEqual(['last']);
  else expect(subject.warnings).not.toEqual([]);
}

/** Drains a bus that has a send in flight, and a run that is about to finish. */
async function shutDown(trial: Trial, fault: (subject: Instance) => unknown) {
  const subject = trial.subject();
  let finishRun = (): void => {};
  subject.blocker = new Promise((resolve) => (finishRun = resolve));
  const [peer] = await Promise.all([trial.peer().start(), startHandler(subject)]);
  peer.send('first').catch(() => {}); // An outage may lose the reply to a call.
  await received(subject, 'first');
  const sent = Promise.allSettled([subject.use((bus) => bus.publish(Audit, 'last'))]);
  await trial.inject(
    () => fault(subject),
    () => {
      const drained = subject.use((bus) => bus.drain());
      finishRun();
      return within(SHUTDOWN_MS, 'the shutdown', Promise.all([drained, sent]));
    },
  );
  await trial.expectNothingLeft(subject);
  return { subject, peer, isStored: (await sent)[0].status === 'fulfilled' };
}

async function startHandler(instance: Instance): Promise<Instance> {
  const handler = instance.register();
  await instance.start();
  await instance.use(() => handler.ready());
  return instance;
}

async function close(instance: Instance): Promise<void> {
  const sinceMs = performance.now();
  const closed = instance.use((bus) => bus.close());
  await within(SHUTDOWN_MS, 'close()', closed);
  // A schedule sends and acknowledges its ticks by itself, so one may have been pending.
  if (instance.hasUnsentTick) return;
  if (instance.pattern.send === undefined && instance.warnings.some((text) => text.includes('gave up'))) return;
  const tookMs = Math.round(performance.now() - sinceMs);
  if (tookMs > IDLE_CLOSE_MS) throw new Error(`close() took ${tookMs} ms; warnings: ${instance.warnings.join('; ')}`);
}

async function received(instance: Instance, id: string): Promise<void> {
  await until(`the ${id} message arrives`, () => instance.has(id), RECOVERY_MS);
}

function expectNoRepeats(...instances: Instance[]): void {
  const runs = instances.flatMap((instance) => instance.runs);
  expect(runs).toEqual([...new Set(runs)]);
}

async function readAudit({ bus }: Instance): Promise<unknown[]> {
  const payloads = [];
  for await (const { payload } of bus.history(Audit)) payloads.push(payload);
  return payloads;
}
