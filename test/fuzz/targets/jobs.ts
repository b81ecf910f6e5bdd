import { deepStrictEqual, ok } from 'node:assert';
import { setImmediate as nextTick } from 'node:timers/promises';
import { utf8 } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import * as apis from '@trunkline/kafka-protocol';
import { buildBatch } from '@trunkline/kafka-records';
import { FuzzedBroker } from '../fuzzed-broker.js';
import { framed, mutateBytes } from '../mutate-bytes.js';
import { mutateField } from '../mutate-fields.js';
import { RawConnection, requestFrame } from '../raw-connection.js';
import type { Round } from '../round.js';

const { JobExchange } = apis;
const REQUESTS_PER_ROUND = 1_000;
const QUEUE = 'q';
const PLAIN_TOPICS = ['p1', 'p2'];
const IDS = ['a', 'b', 'c', 'd', '\u{10FFFF}internal'];
const NAMES = ['x', 'y'];
const KINDS = ['', '', '', 'k'];
const WORKERS = ['AAAAAAAAAAAAAAAAAAAAAg', 'AAAAAAAAAAAAAAAAAAAAAw', 'AAAAAAAAAAAAAAAAAAAABA'];
const NO_OPERATION = Object.fromEntries(apis.JOB_OPERATION_NAMES.map((name) => [name, null]));

/** What the sessions of a round have learned, so that their calls refer to live state. */
interface Known {
  readonly tokens: number[];
  /** The latest report of each job, with which a watch has to wait. */
  readonly sightings: Map<string, NonNullable<apis.DecodedJobCall['watchJob']>['seen']>;
  epoch: number;
  cursor: string | null;
}

/**
 * Sessions of the job store on a queue that is being filled: every operation, valid and mutated, with cancellations and
 * disconnections. Every call must get exactly one last result, and the broker must release everything.
 */
export async function fuzzJobs(round: Round): Promise<void> {
  const fuzzed = await new FuzzedBroker(round.seed).start();
  const configs = [{ name: 'trunkline.job.store', value: 'true' }];
  const topics = [{ name: QUEUE, numPartitions: 1, replicationFactor: 1, assignments: [], configs }];
  for (const name of PLAIN_TOPICS) topics.push({ ...topics[0]!, name, numPartitions: 2, configs: [] });
  await fuzzed.send(apis.CreateTopics, 7, { topics, timeoutMs: 10_000 });
  const known: Known = { tokens: [], sightings: new Map(), epoch: 0, cursor: null };
  const sessions = Array.from({ length: 3 }, () => new FuzzedSession(round, known, fuzzed));
  while (round.inputs < REQUESTS_PER_ROUND && fuzzed.errors.length === 0) {
    if (round.chance(20)) await enqueue(fuzzed, round);
    const at = round.below(sessions.length);
    if (!sessions[at]!.isUsable || round.chance(3)) {
      await sessions[at]!.close(round.chance(50));
      sessions[at] = new FuzzedSession(round, known, fuzzed);
    }
    sessions[at]!.sendNext();
    await nextTick();
    fuzzed.clock.advance(round.chance(2) ? 1_000 : 1);
    for (const session of sessions) session.checkReceived();
  }
  for (const session of sessions) await session.close(true);
  deepStrictEqual(fuzzed.errors, []);
  ok(known.tokens.length > 0, 'no claim got a lease');
  const { callBytes, resultBytes } = fuzzed.broker.components.jobSessions;
  await fuzzed.until('no call holds memory', () => callBytes.used === 0 && resultBytes.used === 0);
  await fuzzed.checkAndStop();
}

async function enqueue(fuzzed: FuzzedBroker, round: Round): Promise<void> {
  const nowMs = fuzzed.clock.nowMs();
  const jobs = Array.from({ length: round.between([1, 4]) }, () => {
    const options = {
      'tl-job-id': round.pick(IDS),
      'tl-if-exists': round.pick(['replace', 'after']),
      'tl-tenant': round.pick(NAMES),
      'tl-set': round.pick(NAMES),
      'tl-max-waiting': String(round.below(50)),
      'tl-not-before': String(nowMs + round.below(2_000)),
      'tl-priority': String(round.below(18)),
      'tl-kind': round.pick(KINDS),
      'tl-retry': `{"attempts":${round.below(120)}}`,
      ...(round.chance(20) && { 'tl-corrects': String(round.below(50)) }),
    };
    const chosen = Object.entries(options).filter(() => round.chance(35));
    const headers = chosen.map(([key, value]) => ({ key, value: round.chance(95) ? utf8(value) : null }));
    return { key: round.chance(50) ? utf8(round.pick(IDS)) : null, value: utf8('job'), headers, timestampMs: nowMs };
  });
  const topicData = [{ name: QUEUE, partitionData: [{ index: 0, records: buildBatch(jobs, { crc32c }) }] }];
  await fuzzed.send(apis.Produce, 9, { acks: -1, timeoutMs: 10_000, topicData });
}

class FuzzedSession {
  readonly #connection: RawConnection;
  readonly #running = new Set<number>();
  readonly #epochs = new Map<string, number>();
  /** False once bytes have been mutated, after which the session's calls are unknown. */
  #isIntact = true;
  #hasFailed = false;
  #sequence = 0;
  #lastId = 0;
  #inFlight = 0;

  constructor(
    private readonly round: Round,
    private readonly known: Known,
    private readonly fuzzed: FuzzedBroker,
  ) {
    this.#connection = new RawConnection(fuzzed.broker.link());
  }

  get isUsable(): boolean {
    return this.#connection.isOpen && !this.#hasFailed;
  }

  sendNext(): void {
    const { round } = this;
    const calls = Array.from({ length: round.pick([0, 1, 1, 2, 3]) }, () => {
      return { callId: ++this.#lastId, topic: QUEUE, partition: 0, ...NO_OPERATION, ...this.#operation() };
    });
    const cancels = [...this.#running].filter(() => round.chance(5));
    let body = { sequence: this.#sequence, maxWaitMs: round.pick([0, 10, 500]), calls, cancels };
    if (round.chance(10)) body = mutateField(JobExchange.request.type, 0, body, round) as typeof body;
    body = { ...body, calls: body.calls.map((call) => this.#mutateOperation(call)) };
    this.#send(body, round.chance(2));
  }

  /** Decodes the responses, which throws if the broker has written a malformed one. */
  checkReceived(): void {
    for (const frame of this.#connection.responses.splice(0)) {
      if (!this.#isIntact) continue;
      const { errorCode, results } = apis.decodeResponse(JobExchange, 0, frame).body;
      this.#inFlight -= 1;
      this.#hasFailed ||= errorCode !== 0;
      for (const { callId, isPartial, leases, updates, jobs, outputs } of results) {
        ok(this.#running.has(callId), `received a result of call ${callId}, which is not running`);
        if (!isPartial) this.#running.delete(callId);
        for (const { token } of leases) this.known.tokens.push(token);
        for (const { id, offset, state, starts, progress } of jobs) {
          this.known.sightings.set(id ?? '', { offset, state, starts, progress, outputs: outputs.length });
        }
        this.known.cursor = updates?.cursor ?? this.known.cursor;
      }
    }
  }

  async close(cancelsFirst: boolean): Promise<void> {
    if (cancelsFirst && this.#isIntact) {
      await this.fuzzed.until('every cancelled call has its result', () => {
        this.checkReceived();
        if (!this.isUsable || this.#running.size === 0) return true;
        const body = { sequence: this.#sequence, maxWaitMs: 100, calls: [], cancels: [...this.#running] };
        if (this.#inFlight === 0) this.#send(body, false);
        return false;
      });
    }
    this.#connection.link.destroy();
  }

  #send(body: apis.Encodable<(typeof JobExchange)['request']>, mutatesBytes: boolean): void {
    const { round } = this;
    // A changed sequence may start another session, and a repeated id ends this one.
    const distinctCount = new Set([...this.#running, ...body.calls.map(({ callId }) => callId)]).size;
    this.#isIntact &&= !mutatesBytes && body.sequence === this.#sequence;
    this.#isIntact &&= distinctCount === this.#running.size + body.calls.length;
    this.#hasFailed ||= !this.#isIntact && round.chance(30);
    this.#sequence += 1;
    this.#inFlight += 1;
    for (const { callId } of body.calls) this.#running.add(callId);
    const frame = requestFrame(JobExchange, 0, body);
    this.#connection.link.write([
      framed(round.input('JobExchange v0', mutatesBytes ? mutateBytes(frame, round) : frame)),
    ]);
  }

  /** A change of the whole request seldom hits the one operation that is set. */
  #mutateOperation<Call extends Record<string, unknown>>(call: Call): Call {
    const { calls } = JobExchange.request.type.shape.fields;
    const fields =
      calls.shape.kind === 'array' && calls.shape.of.shape.kind === 'struct' && calls.shape.of.shape.fields;
    const name = apis.JOB_OPERATION_NAMES.find((one) => call[one] !== null);
    if (name === undefined || fields === false || !this.round.chance(20)) return call;
    return { ...call, [name]: mutateField(fields[name]!, 0, call[name], this.round) };
  }

  #operation(): Partial<apis.EncodableJobCall> {
    const { round, known } = this;
    const workerId = round.pick(WORKERS);
    const epoch = this.#epochs.get(workerId);
    const [id, attemptId] = [round.pick(IDS), round.chance(90) ? round.uuid() : workerId];
    const token = (): number => known.tokens.at(-1 - round.below(8)) ?? 1;
    const error = { code: 'HANDLER_FAILED', text: 'failed' };
    const roll = round.below(100);
    if (roll < 5 || (roll < 35 && epoch === undefined)) {
      this.#epochs.set(workerId, ++known.epoch);
      const failed = round.chance(50) ? { keepMs: 500, keepCount: round.below(2) } : null;
      const retention = round.chance(30)
        ? { keepFinishedMs: 500, keepFinishedCount: round.below(3), failed, keepsPayloads: round.chance(50) }
        : null;
      const times = {
        leaseMs: round.pick([100, 3_000]),
        disconnectGraceMs: round.pick([0, 500]),
        abortsWithinGrace: true,
      };
      return { join: { workerId, epoch: known.epoch, ...times, lostClaims: [round.below(4)], retention } };
    }
    if (roll < 35) {
      const demand = { count: round.below(5), maxBytes: round.pick([1, 10_000]), perKeyMax: round.between([1, 3]) };
      const modes = { kinds: [round.pick(KINDS)], ignoresKeys: round.chance(10), waits: round.chance(50) };
      return {
        claim: {
          workerId,
          epoch: epoch!,
          number: round.below(4),
          ...demand,
          ...modes,
          takesInternal: round.chance(50),
        },
      };
    }
    if (roll < 55) {
      const retry = { delayMs: round.below(1_000), attempt: 2, failures: { count: 1, firstMs: 1 } };
      const result = new Uint8Array(round.pick([0, 10, 5_000]));
      const repeat = { dueAtMs: this.fuzzed.clock.nowMs() + round.below(1_000) };
      const failure = { error, retry, stack: round.pick(['', 'at run']), maxAttempts: round.below(5) };
      const settlement = () => ({ token: token(), kind: round.below(7), result, repeat, ...failure });
      return { settle: Array.from({ length: round.between([1, 3]) }, settlement) };
    }
    if (roll < 75) return round.chance(50) ? this.#outputOperation(id, token()) : this.#groupOperation(attemptId);
    if (roll < 80) return this.#adminOperation(attemptId, id);
    const page = { order: round.below(3), states: round.pick([[], [round.below(7)]]), limit: round.between([1, 5]) };
    return round.pick<Partial<apis.EncodableJobCall>>([
      {},
      { renew: [token(), token()] },
      { progress: { token: token(), json: '{"done":1}' } },
      { lookup: { id, withRecord: round.chance(50), waits: false } },
      { lookup: { id, withRecord: false, waits: true } },
      { read: { offset: round.below(500) } },
      {
        listStates: {
          ...page,
          kind: round.pick([null, 'k']),
          tenant: round.pick([null, '', ...NAMES]),
          set: round.pick([null, '', ...NAMES]),
          prefix: round.pick([null, id]),
          afterId: round.pick([null, id]),
          afterOffset: round.below(9) - 1,
        },
      },
      { stats: {} },
      { mark: { token: token(), isRunning: round.chance(50) } },
      { adopt: { attemptId, token: token(), id } },
      { change: { attemptId, id, kind: round.below(3), retriedForMs: round.below(2) } },
      known.tokens.length > 0 ? { disown: {} } : {},
      { watchQueue: {} },
      this.#moveOperation(),
      this.#moveOperation(),
    ]);
  }

  #adminOperation(attemptId: string, id: string): Partial<apis.EncodableJobCall> {
    const { round, known } = this;
    const scope = { kind: round.pick([null, 'k']), tenant: round.pick([null, ...NAMES]), set: round.pick([null, 'x']) };
    const page = { order: round.below(3), limit: 5, afterId: null, afterOffset: -1, withStacks: true };
    const ifFailedAt = round.pick([null, { value: known.sightings.get(id)?.offset ?? 0 }]);
    return round.pick<Partial<apis.EncodableJobCall>>([
      { changeFinished: { attemptId, id, kind: round.below(2), ifFailedAt } },
      { retryEach: { attemptId, jobs: [{ id, offset: ifFailedAt?.value ?? 0 }] } },
      { listStates: { ...page, ...scope, states: [round.below(7), round.below(7)], withRecords: round.chance(50) } },
      { countScope: scope },
      { skipBacklog: { endOffset: round.between([-1, 8]) } },
      { disownDrained: { endOffset: -1 } },
      { purgeStates: { attemptId, states: [round.between([0, 3])], tenant: scope.tenant } },
      { eraseJobs: { attemptId, tenant: scope.tenant ?? '' } },
      { cleanScope: { attemptId, ...scope, state: round.between([4, 6]), olderThanMs: 0 } },
    ]);
  }

  #outputOperation(id: string, token: number): Partial<apis.EncodableJobCall> {
    const { round, known } = this;
    const items = Array.from({ length: round.below(3) }, () => new Uint8Array(round.pick([0, 10, 5_000])));
    const seen = {
      offset: round.below(500),
      outputs: round.below(3),
      state: round.below(8) - 1,
      starts: round.below(3) - 1,
      progress: null,
    };
    return round.pick<Partial<apis.EncodableJobCall>>([
      { checkpoint: { token, sequence: round.below(9), json: utf8('{"row":1}') } },
      { emit: { token, index: round.below(3), items } },
      { watchJob: { id, seen: round.pick([null, seen, known.sightings.get(id) ?? null]) } },
      { updates: { after: known.cursor, waits: round.chance(80) } },
      { admissions: [round.below(500), round.below(5_000)] },
    ]);
  }

  /** Acts on a tenant, a set or the finished jobs. */
  #groupOperation(attemptId: string): Partial<apis.EncodableJobCall> {
    const { round } = this;
    const name = round.pick(NAMES);
    const number = (max: number) => (round.chance(40) ? { value: round.between([1, max]) } : null);
    const limits = {
      concurrency: number(3),
      rate: round.chance(30) ? { count: 1, perMs: round.between([1, 200]) } : null,
    };
    const settings = {
      weight: number(9),
      holdMs: number(500),
      pause: { isPaused: round.chance(20) },
      removes: [round.below(4)],
    };
    const query = { name: round.pick([null, name]), limit: round.below(3), after: round.pick([null, name]) };
    return round.pick<Partial<apis.EncodableJobCall>>([
      { tenants: query },
      { sets: query },
      { changeTenant: { attemptId, name, ...limits, ...settings } },
      { tenantDefaults: { attemptId, ...limits } },
      { cleanScope: { attemptId, kind: null, state: round.between([4, 6]), olderThanMs: round.below(100) } },
      round.chance(10) ? { cancelSet: { attemptId, name } } : {},
    ]);
  }

  /** Moves a plain topic, or the queue once it has been disowned. */
  #moveOperation(): Partial<apis.EncodableJobCall> {
    const { round } = this;
    const [topic, holder] = [round.pick([QUEUE, ...PLAIN_TOPICS]), round.pick(['a', 'a', 'b'])];
    const operation = round.pick<Partial<apis.EncodableJobCall>>([
      { stage: {} },
      { hold: { holder, ms: round.pick([1, 5_000]) } },
      { release: { holder } },
      { take: { holder, attemptId: round.uuid() } },
      { finish: {} },
    ]);
    return { topic, ...operation };
  }
}
