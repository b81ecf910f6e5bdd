// Bugs in the Lua of the job store on Redis. They need redis-server. See ./index.d.mts for the format.

const MODEL = 'test/integration/engines/redis/job-store/redis-job-store-model.spec.ts';
const DENSE_MODEL = 'test/integration/engines/redis/job-store/redis-job-store-dense-model.spec.ts';
const BATCHES = 'test/integration/engines/redis/job-store/redis-job-store-batches.spec.ts';
const PRESENCE = 'test/integration/engines/redis/job-store/redis-job-store-presence.spec.ts';

const mutants = (foundBy, source, rows) =>
  rows.map(([name, module, find, replace]) => ({
    name: `the Lua ${name}`,
    source,
    foundBy,
    changes: [{ file: `libs/engine-redis/src/jobs/lua/${module}.lua`, find, replace }],
  }));

export const REDIS_LUA = [
  ...mutants(MODEL, 'the scripts follow JobMachine', [
    ['counts a late run as a crash', 'lib/late_leases', "records.set_extra(job, 'crashes', nil)", ''],
    ["does not count a tenant's revived lease", 'lib/late_leases', 'features.hooks.count_leases(job, 1)', ''],
    [
      'keeps the expired leases of a finished job',
      'lib/transitions',
      'if job.extra and job.extra.expired then',
      'if false then',
    ],
    ['counts crashes across a retry', 'lib/settling', "records.set_extra(job, 'crashes', nil)", ''],
    ['reports a released job as a first start', 'lib/claiming', 'job.starts > 1 or ', ''],
    ['gives back a purged job', 'lib/leases', 'if is_purged(job) then', 'if false then'],
    ['does not revoke the lease of a cancelled job', 'lib/transitions', '    revoke(job.token)', ''],
    ['claims from an outdated index', 'scripts/claim', ' or has_changed_ready_jobs()', ''],
    ['claims from outdated tenants', 'scripts/claim', 'had_features or has_tenants_or_internal_jobs() or ', ''],
    ['starves lower priorities', 'lib/picking', 'if state.contested > 0 then', 'if true then'],
    ['applies the wrong retention to failed jobs', 'lib/steps', 'keeps_failed and 0 or ', ''],
    ['ignores the weight of a tenant', 'features/fairness', 'ext.pass + 1 / weight', 'ext.pass + 1'],
    ['does not record the arrival of a job', 'features/hooks', 'if not is_recording() then', 'if true then'],
  ]),
  ...mutants(DENSE_MODEL, 'the scripts follow JobMachine', [
    ['revives a lease after another claim', 'lib/claiming', "require('lib.expired_leases').supersede(job)", ''],
    [
      'revives a lease beside another claim of its key',
      'lib/late_leases',
      ' and not other_claim_has_key(job, lease)',
      '',
    ],
    ['resumes a job before the first of its key', 'lib/late_leases', ' and holds_first_of_key(job, lease))', ')'],
    ['revives only one lease of a run', 'lib/late_leases', 'list and list.claim or token', 'token'],
    ['confuses two claims of a key', 'lib/leases', 'list.claim = nil', ''],
    [
      'does not extend the current lease after a late outcome',
      'lib/late_leases',
      'lease_pages.extend(job.token, now + job.extra.min_lease_ms)',
      '',
    ],
    [
      'does not extend later leases after a late outcome',
      'lib/claiming',
      'lease_pages.extend(job.token, now + extra.min_lease_ms)',
      '',
    ],
    ['extends a lease for a run that never started', 'lib/late_leases', 'if not has_started then return end', ''],
    ['shortens a lease by renewing it', 'scripts/renew', 'lease_pages.extend(token, ends_at)', ''],
    ['remembers every expired lease', 'lib/expired_leases', 'remove(job, expired[1])', ''],
    [
      'takes an unchanged checkpoint for progress',
      'scripts/checkpoint',
      ' and features.output.checkpoint_of(job) ~= args[2]',
      '',
    ],
    ['counts crashes across a new checkpoint', 'scripts/checkpoint', "records.set_extra(job, 'crashes', nil)", ''],
    ['exceeds the concurrency of a tenant', 'features/tenants', '>= concurrency', '> concurrency'],
    ['exceeds maxWaiting', 'features/admitting', 'return waiting >= job', 'return waiting > job'],
    ['ends a set while its last member is replaced', 'features/sets', 'sets.growing == name or ', ''],
    ['runs the successor of a cancelled job', 'features/successors', 'job.state == states.CANCELLED', 'false'],
    ['stores repeated output twice', 'features/output', 'stored.count - before - index + 1', '1'],
  ]),
  ...mutants(BATCHES, 'a completed job keeps its result', [
    ['loses the results of a split span', 'lib/spans', 'extra = { result = results[from] }', ''],
  ]),
  ...mutants(PRESENCE, 'a job moves only after its worker has had time to abort it', [
    ['ends leases during an outage', 'lib/advancing', 'if until_time > now then', 'if false then'],
    ['takes over without a grace period', 'scripts/take_over', 'since + grace_ms', 'since'],
    ['takes over right after an outage', 'scripts/take_over', 'presence.awaited_until(channel, since)', '0'],
    ['takes over from a worker that still renews', 'scripts/take_over', 'GRACE_UNTIL] > now', 'GRACE_UNTIL] < 0'],
    ["takes over every worker's leases", 'scripts/take_over', 'worker_of(token) == channel', 'worker_of(token)'],
  ]),
  ...mutants(PRESENCE, "a dead worker's jobs run again", [
    ['waits for a worker through any number of silences', 'lib/presence', 'outages[1] > silent_since', 'false'],
    ['takes over only the first pages', 'scripts/take_over', 'if last then', 'if false then'],
    ['forgets a worker that has left with leases', 'scripts/leave', 'not presence.has_leases()', 'true'],
  ]),
];
