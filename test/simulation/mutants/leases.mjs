// Bugs in leased jobs. See ./index.d.mts for the format.

const PARTITION = 'libs/coordinator/src/compat/leases/lease-partition.ts';
const SCHEDULER = 'libs/coordinator/src/compat/leases/key-scheduler.ts';
const DISPATCHER = 'libs/bus/src/engine-kit/leases/lease-dispatcher.ts';

/** Only every fifth `cluster` seed runs leasing workers. */
const mutant = (name, source, file, find, replace) => ({
  name,
  source,
  foundBy: 'cluster',
  first: 2,
  stride: 5,
  changes: [{ file, find, replace }],
});

export const LEASES = [
  mutant(
    'a new leader ends the stored leases',
    'KIP-932 keeps locks only in memory; a lease must outlast its leader',
    PARTITION,
    '(stored.isDead?.(holder) ? 0 : holder.leaseMs)',
    '0',
  ),
  mutant(
    'an expired lease finishes its job',
    'delivery is at least once',
    PARTITION,
    "this.counters.expired += 1;\n        this.#endLease(record, 'returned');",
    'this.accept(member, record.offset);',
  ),
  {
    ...mutant(
      'a closed connection opens the keys of its member',
      'a closed connection does not prove that the worker has stopped',
      PARTITION,
      'if (!isExpired && record.queue?.key !== NO_KEY) continue;',
      '',
    ),
    foundBy: 'libs/coordinator/src/compat/leases/lease-partition.spec.ts',
  },
  mutant(
    'does not store that a leased job has finished',
    'an acknowledgement survives a leader change',
    PARTITION,
    'appendRange(finished, offset, offset + 1);',
    'addTo(leases, NO_HOLDER, offset);',
  ),
  mutant(
    'keeps the leases of a lost response',
    'a member that attaches again gives back what it does not hold',
    PARTITION,
    'if (!claimed.has(offset)) this.giveBack(member, offset);',
    ';',
  ),
  mutant(
    'leases a key whose first job waits for a retry',
    'a job waits for the retries of earlier jobs with its key',
    SCHEDULER,
    "if (outcome === 'finished') queue.remove(offset);",
    "queue.remove(offset);\n    if (outcome !== 'finished') queue.push(offset);",
  ),
  mutant(
    'an isolated worker keeps its leases',
    'a member gives up a lease that it could not renew',
    'libs/client/src/compat/leases/lease-consumer.ts',
    "if (nowMs >= partition.expiresAtMs) this.#notify('onLost', partition.expire());",
    'if (nowMs >= partition.expiresAtMs) partition.confirmedAtMs = nowMs;',
  ),
  mutant(
    'a lost lease does not abort its handler',
    'a worker whose lease was lost is fenced',
    DISPATCHER,
    'this.#options.subscription.leaseLost?.(channel, partition, offset);',
    '',
  ),
  {
    ...mutant(
      'a worker fails to start if its group forgets it',
      'a bug of this project, found by the cluster simulation',
      'libs/client/src/compat/leases/lease-membership.ts',
      " && !error.is('UNKNOWN_MEMBER_ID', 'FENCED_MEMBER_EPOCH')",
      '',
    ),
    foundBy: 'libs/client/src/hostile/hostile-share.spec.ts',
  },
  {
    ...mutant(
      'the dispatcher does not ask its source whether a lease holds',
      'a job never starts on an expired lease',
      DISPATCHER,
      ' || this.#options.source.holds?.(held.lease) === false',
      '',
    ),
    foundBy: 'libs/bus/src/engine-kit/leases/lease-dispatcher.spec.ts',
  },
];
