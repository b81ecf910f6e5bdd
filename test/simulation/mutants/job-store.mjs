// Bugs in the broker's job store. See ./index.d.mts for the format.

const TRANSITIONS = 'libs/job-store/src/transitions.ts';
const HANDLES = 'libs/job-store/src/handles.ts';
const LOADER = 'libs/job-store/src/journal/table-loader.ts';
const JOURNAL = 'libs/broker/src/jobs/job-journal.ts';

const mutant = (name, source, ...changes) => ({
  name,
  source,
  foundBy: 'jobs',
  changes: changes.map(([file, find, replace]) => ({ file, find, replace })),
});

export const JOB_STORE = [
  mutant('the job store responds before the commit', 'a leader change undoes whatever is not committed', [
    'libs/broker/src/job-requests/job-call.ts',
    'if (committed === undefined) return undefined;',
    'if (timeoutMs > 0) return undefined;',
  ]),
  mutant(
    'the job store replays from an incomplete snapshot',
    'a snapshot replaces the journal only once its last entry is stored',
    [JOURNAL, 'start ??= offset;', 'this.#replayFrom = start ??= offset;'],
    // Simulated queues are too small for a snapshot of several entries.
    ['libs/job-store/src/journal/journal-writer.ts', 'const ENTRY_BYTES = 256 * 1_024;', 'const ENTRY_BYTES = 128;'],
  ),
  mutant("the job store's retention passes a live job", 'an unfinished job is never deleted', [
    HANDLES,
    'add(rows.payloadOf(slot));',
    'if (rows.dueAtMs[slot] === 0) add(rows.payloadOf(slot));',
  ]),
  mutant('the job store deletes its journal without a snapshot', 'a new leader needs the state of every job', [
    'libs/broker/src/jobs/queue-retention.ts',
    'while (journal.replayFrom < offset) await journal.snapshot();',
    '',
  ]),
  mutant('the job store opens a key on revocation', 'a cancelled job runs until its worker learns of it', [
    TRANSITIONS,
    'else this.listener.revoked?.(lease.worker, lease.token);',
    'else { this.listener.revoked?.(lease.worker, lease.token); table.deleteLease(lease); this.#leaveKey(slot); }',
  ]),
  mutant("the job store's new leader ends the leases", 'a lease must outlast its leader', [
    LOADER,
    'expiresAtMs: monotonicMs + Math.max(lease.leaseMs, details!.minLeaseMs)',
    'expiresAtMs: monotonicMs',
  ]),
  mutant("the job store's new leader reverses the jobs of a key", 'the order of a key must outlast its leader', [
    'libs/job-store/src/table/job-table.ts',
    'yield* sortInSteps(slots, (a, b) => order[a]! - order[b]!);',
    'slots.sort((a, b) => order[b]! - order[a]!);',
  ]),
  mutant(
    "the job store's tokens restart with each leader",
    'a fencing token must exceed those of earlier leaders',
    ['libs/job-store/src/claim.ts', 'Math.floor(now.wallMs) * 1_000', '0'],
    [LOADER, 'let keyedCount = 0;', 'let keyedCount = 0; table.counters.lastToken = 0;'],
  ),
  mutant('the job store starts a delayed job early', 'no job starts before its time', [
    TRANSITIONS,
    'rows.rank[slot] = rows.dueAtMs[slot]!;',
    'rows.rank[slot] = rows.dueAtMs[slot]! - 200;',
  ]),
  mutant("the job store's retention passes a job's output", 'output is kept as long as its job', [
    HANDLES,
    'range.handles().forEach(add)',
    'void range',
  ]),
  mutant('the job store ends a set twice', 'a sender repeats a seal', [
    'libs/job-store/src/admission.ts',
    "if (isSeal && (table.sets.byName.get(job.set)?.state ?? 'open') !== 'open') return 'taken';",
    "if (isSeal && table.sets.byName.get(job.set)?.state === 'ended') table.sets.byName.get(job.set).state = 'open';",
  ]),
  mutant("the job store's new leader separates the priorities of a key", 'a key runs one job at a time', [
    LOADER,
    'table.rows.baseKey[slot] = reader.number();',
    'reader.number();',
  ]),
  ...[
    ['whose job was leased again', '({ isSuperseded }) => !isSuperseded', '() => true'],
    ['whose key another claim has', 'isSameClaim(holder, expired)', 'holder !== undefined'],
    ['and leaves its key open', 'table.withdrawKey(slot);', ''],
  ].map(([name, ...change]) => ({
    ...mutant(`the job store revives a lease ${name}`, 'a key has the leases of one claim', [
      'libs/job-store/src/late-leases.ts',
      ...change,
    ]),
    foundBy: 'libs/job-store/src/job-machine-model.slow.spec.ts',
  })),
  mutant('the job store repeats output', 'a worker repeats a call whose response was lost', [
    'libs/job-store/src/lease-writes.ts',
    'last?.token === token ? last.indexInLease + last.count - index : 0',
    '0',
  ]),
  {
    ...mutant('the job store gives a disconnected worker no grace', 'a worker that is cut off still runs its jobs', [
      'libs/broker/src/job-requests/workers.ts',
      'this.components.clock, graceMs,',
      'this.components.clock, 0,',
    ]),
    foundBy: 'test/integration/disconnected-worker.slow.spec.ts',
  },
];
