import { deepStrictEqual, ok } from 'node:assert';
import { setImmediate as nextTick } from 'node:timers/promises';
import { type AnyHandler, HANDLERS, servedVersions } from '@trunkline/broker';
import * as apis from '@trunkline/kafka-protocol';
import { FuzzedBroker } from '../fuzzed-broker.js';
import { framed, mutateBytes } from '../mutate-bytes.js';
import { mutateField } from '../mutate-fields.js';
import { RawConnection, requestFrame } from '../raw-connection.js';
import type { Round } from '../round.js';
import { Vocabulary } from '../vocabulary.js';

const FRAMES_PER_ROUND = 1_000;
/** Small windows make subscriptions run out of credit. */
const WINDOWS_BYTES = [1, 300, 5_000, 2 ** 20, 2 ** 31 - 1];
const CREDITS_BYTES = [0, 1, 300, 2 ** 31 - 1];
const SUBSCRIBABLE = HANDLERS.filter(({ subscribable }) => subscribable);
const CLIENT_HANDLERS = HANDLERS.filter(({ between }) => between !== 'nodes');
const PRODUCE = HANDLERS.find(({ api }) => api.key === apis.Produce.key)!;

/**
 * Connections in push mode: subscriptions to any API, credit, stops and produces, valid and mutated. Pushed
 * frames must be well-formed, every stopped subscription must end, and the broker must release everything.
 */
export async function fuzzPush(round: Round): Promise<void> {
  const fuzzed = await new FuzzedBroker(round.seed).start();
  const vocabulary = new Vocabulary(round, () => fuzzed.clock.nowMs(), fuzzed.witnessId);
  vocabulary.learn(await fuzzed.send(apis.Metadata, 12, { topics: null }));
  let pushedCount = 0;
  while (round.inputs < FRAMES_PER_ROUND && fuzzed.errors.length === 0) {
    const session = new FuzzedSession(round, vocabulary, await openPush(fuzzed, round));
    for (let left = round.between([1, 60]); left > 0 && session.connection.isOpen; left--) {
      session.sendNext();
      await nextTick();
      fuzzed.clock.advance(round.chance(2) ? 500 : 1);
      session.checkReceived();
    }
    if (session.isIntact && round.chance(50)) {
      session.stopAll();
      await fuzzed.until('every stopped subscription has ended', () => session.hasEndedAll());
    }
    session.connection.link.destroy();
    pushedCount += session.pushedCount;
  }
  deepStrictEqual(fuzzed.errors, []);
  ok(pushedCount > 0, 'no subscription received a response');
  await fuzzed.checkAndStop();
}

async function openPush(fuzzed: FuzzedBroker, round: Round): Promise<RawConnection> {
  const connection = new RawConnection(await fuzzed.network.connect({ host: '127.0.0.1', port: 9092 }));
  const terms = { windowBytes: round.pick(WINDOWS_BYTES) };
  connection.link.write([framed(requestFrame(apis.OpenPush, 1, terms))]);
  await fuzzed.until('push mode is open', () => connection.responses.length > 0);
  deepStrictEqual(apis.decodeResponse(apis.OpenPush, 1, connection.responses.pop()!).body.errorCode, 0);
  return connection;
}

class FuzzedSession {
  /** False once bytes have been mutated, after which the meaning of an id is unknown. */
  isIntact = true;
  pushedCount = 0;
  readonly #subscriptions = new Map<number, { readonly api: apis.AnyApi; readonly version: number }>();
  #lastId = 0;

  constructor(
    private readonly round: Round,
    private readonly vocabulary: Vocabulary,
    readonly connection: RawConnection,
  ) {}

  sendNext(): void {
    const { round } = this;
    const roll = round.below(100);
    if (roll < 25) this.#send(apis.Fetch, 12, this.#validFetch(), this.#nextId());
    else if (roll < 35) this.#sendGenerated(round.pick(SUBSCRIBABLE), this.#nextId());
    else if (roll < 37) this.#sendGenerated(round.pick(CLIENT_HANDLERS), this.#nextId());
    else if (roll < 65) this.#sendGenerated(PRODUCE, 1);
    else {
      const subscriptionId = round.pick([...this.#subscriptions.keys(), this.#lastId, 1]);
      const control = { subscriptionId, creditBytes: round.pick(CREDITS_BYTES), stop: round.chance(30) };
      const body = round.chance(5) ? mutateField(apis.PushControl.request.type, 0, control, round) : control;
      this.#send(apis.PushControl, 0, body, round.pick([0, 0, subscriptionId]));
    }
  }

  /** Decodes the pushed frames, which throws if the broker has written a malformed one. */
  checkReceived(): void {
    for (const frame of this.connection.responses.splice(0)) {
      const id = apis.correlationIdOf(frame);
      if (id >= 0 || !this.isIntact) continue;
      if (id === apis.IDLE_FRAME_ID) {
        const isKnown = apis.decodeIdleFrame(frame)?.every((idle) => this.#subscriptions.has(idle));
        ok(isKnown, 'received an idle frame for a subscription that does not exist');
        continue;
      }
      const subscription = this.#subscriptions.get(id);
      ok(subscription !== undefined, `received a frame of subscription ${id}, which does not exist`);
      if (frame.byteLength === apis.SUBSCRIPTION_END_BYTES) this.#subscriptions.delete(id);
      else {
        apis.decodeResponse(subscription.api, subscription.version, frame);
        this.pushedCount += 1;
      }
    }
  }

  stopAll(): void {
    for (const subscriptionId of this.#subscriptions.keys()) {
      const frame = requestFrame(apis.PushControl, 0, { subscriptionId, creditBytes: 0, stop: true });
      this.connection.link.write([framed(frame)]);
    }
  }

  hasEndedAll(): boolean {
    this.checkReceived();
    return this.#subscriptions.size === 0 || !this.connection.isOpen;
  }

  /** Now and then, the id of an earlier subscription. */
  #nextId(): number {
    if (this.#lastId === 0 || !this.round.chance(2)) return --this.#lastId;
    this.isIntact = false;
    return this.#lastId;
  }

  /** A fetch that the broker keeps running, unlike most generated ones. */
  #validFetch(): unknown {
    const { round } = this;
    const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: round.pick([1, 10_000]) }];
    const topics = [{ topic: round.pick(['a', 'b']), partitions }];
    return { maxWaitMs: round.pick([0, 1, 50, 100, 500]), minBytes: round.pick([0, 1, 1, 1_000]), topics };
  }

  #sendGenerated(handler: AnyHandler, correlationId: number): void {
    const { round, vocabulary } = this;
    const { api } = handler;
    const version = round.between(servedVersions(handler));
    const body = vocabulary.generate(api.request.type, version);
    const changed = round.chance(20) ? mutateField(api.request.type, version, body, round) : body;
    this.#send(api, version, changed, correlationId);
  }

  #send(api: apis.AnyApi, version: number, body: unknown, correlationId: number): void {
    const { round } = this;
    if (correlationId < 0 && api.key !== apis.PushControl.key) this.#subscriptions.set(correlationId, { api, version });
    const frame = requestFrame(api, version, body, correlationId);
    const isMutated = round.chance(2);
    this.isIntact &&= !isMutated;
    const label = `${api.name} v${version} with id ${correlationId}`;
    this.connection.link.write([framed(round.input(label, isMutated ? mutateBytes(frame, round) : frame))]);
  }
}
