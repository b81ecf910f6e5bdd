import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ApiError, silentLogger } from '@trunkline/kernel';
import { ManualClock } from '@trunkline/test-support';
import { MemoryShardLog } from '../../test/memory-shard-log.js';
import { DEFAULT_SHARD_RUNTIME_CONFIG, ShardRuntime } from '../shard-runtime.js';
import type { TransactionMemory } from './transaction-memory.js';
import { transactionRecordCodec as codec } from './transaction-record-codec.js';
import { type StoredTransaction, type TransactionRecord, transactionPartitions } from './transaction-records.js';
import type { TransactionInput, TransactionRequest, TransactionResult } from './transaction-requests.js';
import { TransactionShard } from './transaction-shard.js';

const CONFIG = {
  timeoutCheckIntervalMs: 1_000,
  idExpirationMs: 60_000,
  expiryCheckIntervalMs: 10_000,
  completionWaitMs: 100,
};
const TIMEOUT_MS = 5_000;
const LAST = 32_766;

let clock: ManualClock;
let log: MemoryShardLog;
let memory: TransactionMemory;
let machine: TransactionShard | undefined;
let runtime: ShardRuntime<TransactionInput, TransactionRecord, TransactionShard>;
let prepared: StoredTransaction[];
let nextId: bigint;

async function load(snapshotBytesMin = 1e9): Promise<void> {
  runtime?.close();
  prepared = [];
  const listener = {
    prepared: (_id: string, one: StoredTransaction) => prepared.push(one),
    timedOut() {},
    outOfMemory() {},
  };
  const create = () => {
    machine?.release();
    return (machine = new TransactionShard(CONFIG, memory, listener));
  };
  const config = { ...DEFAULT_SHARD_RUNTIME_CONFIG, snapshotBytesMin };
  runtime = new ShardRuntime({ name: 't-0', config, clock, logger: silentLogger, log, codec, create });
  await runtime.load();
}

beforeEach(async () => {
  clock = new ManualClock();
  log = new MemoryShardLog();
  memory = { bytesMax: 1e9, idBytes: 0, partitionBytes: 0 };
  machine = undefined;
  nextId = 7n;
  await load();
});
afterEach(() => runtime.close());

async function settle(): Promise<void> {
  for (let tick = 0; tick < 50; tick++) await Promise.resolve();
}

async function advance(ms: number): Promise<void> {
  clock.advance(ms);
  await settle();
}

/** Resolves with `id/epoch` or the error, and supplies producer ids as the broker does. */
async function send(request: TransactionRequest, transactionalId = 'tx'): Promise<string> {
  const result = await runtime
    .submit<TransactionResult>((reply) => ({
      kind: 'request',
      transactionalId,
      request,
      reply,
    }))
    .catch(({ code }: ApiError) => ({ kind: 'error', code }) as const);
  if (result.kind === 'ok') return `${result.producerId}/${result.producerEpoch}`;
  if (result.kind === 'error') return result.code;
  return send({ ...request, unusedProducerId: nextId++ } as TransactionRequest, transactionalId);
}

function identity(text: string) {
  const [id, epoch] = text.split('/');
  return { producerId: BigInt(id!), producerEpoch: Number(epoch) };
}

const init = (as?: string, id?: string) =>
  send({ kind: 'init', timeoutMs: TIMEOUT_MS, expected: as === undefined ? undefined : identity(as) }, id);
const add = (as: string, indexes = [0], verifyOnly = false) =>
  send({ kind: 'add', ...identity(as), partitions: transactionPartitions([['t', indexes]]), verifyOnly });
const end = (as: string, commit: boolean, bumpsEpoch = true) =>
  send({ kind: 'end', ...identity(as), commit, bumpsEpoch });
const written = (one = prepared.at(-1)!) =>
  runtime.submit<void>((reply) => ({ kind: 'markers-written', transactionalId: 'tx', prepared: one, reply }));
const stored = (id = 'tx') => runtime.machine.transactions.get(id);

function shown(one = stored()): string {
  return `${one?.state} ${one?.producerId}/${one?.producerEpoch} [${[...(one?.partitions.get('t') ?? [])].join()}]`;
}

async function open(epoch = 0): Promise<void> {
  await init();
  log.records.push(codec.encode({ transactionalId: 'tx', value: { ...stored()!, producerEpoch: epoch } }));
  await load();
  await add(`7/${epoch}`);
}

describe('scripts', () => {
  /** Each step is `action [identity] => result`. Every script also runs with a new coordinator after each step. */
  const SCRIPTS: Record<string, readonly [epoch: number, ...steps: string[]]> = {
    'version 1 keeps the epoch': [
      0,
      'commit1 7/0 => 7/0',
      'markers => PrepareCommit 7/0 [0]',
      'commit1 7/0 => 7/0',
      'abort1 7/0 => INVALID_TXN_STATE',
      'add 7/0 => 7/0',
    ],
    'version 2 fences late requests': [
      0,
      'commit 7/0 => 7/1',
      'add 7/0 => PRODUCER_FENCED',
      'abort 7/0 => INVALID_TXN_STATE',
      'markers => PrepareCommit 7/1 [0]',
      'commit 7/0 => 7/1',
      'commit 7/1 => INVALID_TXN_STATE',
      'add 7/1 => 7/1',
      'commit 7/0 => PRODUCER_FENCED',
    ],
    'version 2 aborts without partitions': [
      0,
      'abort 7/0 => 7/1',
      'markers => PrepareAbort 7/1 [0]',
      'abort 7/1 => 7/2',
      'abort 7/1 => 7/2',
      'abort 7/0 => PRODUCER_FENCED',
    ],
    'another producer id': [
      0,
      'add 8/0 => INVALID_PRODUCER_ID_MAPPING',
      'commit 8/0 => INVALID_PRODUCER_ID_MAPPING',
      'commit -1/32766 => INVALID_PRODUCER_ID_MAPPING',
      'init 8/0 => PRODUCER_FENCED',
    ],
    'a retried epoch bump': [
      0,
      'abort1 7/0 => 7/0',
      'markers => PrepareAbort 7/0 [0]',
      'init 7/0 => 7/1',
      'init 7/0 => 7/1',
      'init => 7/2',
      'init 7/1 => PRODUCER_FENCED',
    ],
    'a fenced instance cannot abort its successor': [3, 'init 7/2 => PRODUCER_FENCED', 'commit 7/3 => 7/4'],
    'a timeout aborts, and the producer recovers': [
      0,
      'timeout => PrepareAbort 7/1 [0]',
      'commit1 7/0 => PRODUCER_FENCED',
      'markers => PrepareAbort 7/1 [0]',
      'commit 7/0 => INVALID_TXN_STATE',
      'abort 7/0 => 7/1',
      'init 7/0 => 7/1',
    ],
    'the last epoch ends with a new id': [
      LAST,
      `commit 7/${LAST} => 8/0`,
      'markers => PrepareCommit 7/32767 [0]',
      `commit 7/${LAST} => 8/0`,
      `add 7/${LAST} => INVALID_PRODUCER_ID_MAPPING`,
      'add 8/0 => 8/0',
    ],
    'the last epoch is bumped to a new id': [
      LAST,
      `abort1 7/${LAST} => 7/${LAST}`,
      `markers => PrepareAbort 7/${LAST} [0]`,
      `init 7/${LAST} => 8/0`,
      `init 7/${LAST} => 8/0`,
      'init 7/5 => PRODUCER_FENCED',
    ],
    'the last epoch times out': [
      LAST,
      'timeout => PrepareAbort 7/32767 [0]',
      'markers => PrepareAbort 7/32767 [0]',
      'add 7/32767 => PRODUCER_FENCED',
      `abort 7/${LAST} => 8/0`,
      `abort 7/${LAST} => 8/0`,
    ],
  };

  const ACTIONS: Record<string, (as: string) => Promise<string>> = {
    init: (as) => init(as || undefined),
    add: (as) => add(as),
    commit: (as) => end(as, true),
    abort: (as) => end(as, false),
    commit1: (as) => end(as, true, false),
    abort1: (as) => end(as, false, false),
    markers: () => written().then(() => shown(prepared.at(-1))),
    timeout: () => advance(TIMEOUT_MS + 1_000).then(() => shown()),
  };

  for (const reloads of [false, true])
    it.each(Object.entries(SCRIPTS))(`%s${reloads ? ', with failovers' : ''}`, async (_name, [epoch, ...steps]) => {
      await open(epoch);
      const transcript: string[] = [];
      for (const step of steps) {
        const call = step.split(' => ')[0]!;
        const [action, as = ''] = call.split(' ');
        if (reloads) await load();
        transcript.push(`${call} => ${await ACTIONS[action!]!(as)}`);
      }
      expect(transcript).toEqual(steps);
    });
});

describe('completion', () => {
  it('announces markers only after the decision is committed', async () => {
    await open();
    log.held = true;
    const ended = end('7/0', true);
    await settle();
    expect(prepared).toEqual([]);
    log.commit();
    await ended;
    expect(prepared.map(shown)).toEqual(['PrepareCommit 7/1 [0]']);
  });

  it('leaves the transaction open if the decision is lost', async () => {
    await open();
    log.held = true;
    const ended = end('7/0', true);
    await settle();
    log.fail(new ApiError('NOT_LEADER_OR_FOLLOWER'));
    expect(await ended).toBe('NOT_COORDINATOR');
    await settle();
    expect([shown(), prepared]).toEqual(['Ongoing 7/0 [0]', []]);
  });

  it('completes one transaction and opens the next with one record', async () => {
    await open();
    await end('7/0', true);
    const added = Promise.all([add('7/1', [1]), add('7/1', [2])]);
    const before = log.records.length;
    await written();
    expect(await added).toEqual(['7/1', '7/1']);
    expect([shown(), log.records.length - before]).toEqual(['Ongoing 7/1 [1,2]', 1]);
  });

  it('stops waiting for a completion that is overdue', async () => {
    await open();
    await end('7/0', true);
    const added = add('7/1');
    await advance(CONFIG.completionWaitMs);
    expect([await added, await add('7/1')]).toEqual(['CONCURRENT_TRANSACTIONS', 'CONCURRENT_TRANSACTIONS']);
    await written();
    expect(shown()).toBe('CompleteCommit 7/1 []');
  });

  it('does not take the markers of one transaction for those of the next at the same epoch', async () => {
    await open();
    await end('7/0', true, false);
    await written();
    await add('7/0');
    await end('7/0', true, false);
    await written(prepared[0]);
    expect(shown()).toBe('PrepareCommit 7/0 [0]');
  });

  it('gives a new instance its epoch after the abort, and the old one none', async () => {
    await open();
    const successor = init();
    await settle();
    expect([await end('7/0', false), await init('7/0')]).toEqual(['PRODUCER_FENCED', 'PRODUCER_FENCED']);
    await written();
    expect([await successor, prepared.map(shown)]).toEqual(['7/2', ['PrepareAbort 7/1 [0]']]);
  });

  it('verifies without opening a transaction', async () => {
    await init();
    await add('7/0', [0], true);
    expect(shown()).toBe('Empty 7/0 []');
  });
});

describe('limits', () => {
  it('counts the timeout from the first partition, across a failover', async () => {
    await open();
    await advance(3_000);
    await add('7/0', [1]);
    await load();
    await advance(1_000);
    expect(shown()).toBe('Ongoing 7/0 [0,1]');
    await advance(1_000);
    expect(shown()).toBe('PrepareAbort 7/1 [0,1]');
  });

  it('expires idle ids and keeps one whose markers are outstanding', async () => {
    await open();
    await end('7/0', true);
    await Promise.all(Array.from({ length: 2_100 }, (_, at) => init(undefined, `idle-${at}`)));
    await advance(CONFIG.idExpirationMs - 1);
    expect(runtime.machine.entries).toBe(2_101);
    for (let second = 0; second < 4; second++) await advance(1_000);
    await load();
    expect([...runtime.machine.transactions.keys()]).toEqual(['tx']);
  });

  it('rejects growth beyond the memory limit, ends transactions anyway, and returns the memory', async () => {
    memory = { bytesMax: 600, idBytes: 0, partitionBytes: 0 };
    await load();
    await open();
    expect(await init(undefined, 'other')).toBe('COORDINATOR_NOT_AVAILABLE');
    expect(await add('7/0', [1, 2, 3, 4, 5, 6, 7, 8])).toBe('COORDINATOR_NOT_AVAILABLE');
    expect(await end('7/0', true)).toBe('7/1');
    await written();
    expect(memory.partitionBytes).toBe(0);
    await advance(2 * CONFIG.idExpirationMs);
    expect(memory.idBytes).toBe(0);
  });

  it('bounds the log', async () => {
    await load(1_000);
    for (let round = 0; round < 200; round++) await init();
    expect(log.records.length).toBeLessThan(30);
    await load();
    expect(shown()).toBe('Empty 7/199 []');
  });
});
