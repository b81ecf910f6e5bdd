// What each format version after the first added, as scenarios for each store. A scenario exports `write(store)`, which
// runs with the code of that version, `read(store)`, which runs with the current code, and `expected(store)`. It may
// also export `inspectFiles()`, which runs before the brokers open the fixture; `read` gets its result as a second argument.
import * as backup from './scenarios/backup.mjs';
import * as blockedKey from './scenarios/blocked-key.mjs';
import * as brokerAdmin from './scenarios/broker-admin.mjs';
import * as channelIndex from './scenarios/channel-index.mjs';
import * as checkpoints from './scenarios/checkpoints.mjs';
import * as compaction from './scenarios/compaction.mjs';
import * as consumerGroups from './scenarios/consumer-groups.mjs';
import * as convertedLeases from './scenarios/converted-leases.mjs';
import * as cordon from './scenarios/cordon.mjs';
import * as decommission from './scenarios/decommission.mjs';
import * as dedupeKeys from './scenarios/dedupe-keys.mjs';
import * as deletionTimes from './scenarios/deletion-times.mjs';
import * as droppedResult from './scenarios/dropped-result.mjs';
import * as earlyOutput from './scenarios/early-output.mjs';
import * as endedHold from './scenarios/ended-hold.mjs';
import * as eventKinds from './scenarios/event-kinds.mjs';
import * as expiredJobs from './scenarios/expired-jobs.mjs';
import * as flows from './scenarios/flows.mjs';
import * as handledBy from './scenarios/handled-by.mjs';
import * as headerCopies from './scenarios/header-copies.mjs';
import * as inbox from './scenarios/inbox.mjs';
import * as inboxIdentities from './scenarios/inbox-identities.mjs';
import * as inboxPositions from './scenarios/inbox-positions.mjs';
import * as initialCopy from './scenarios/initial-copy.mjs';
import * as importCheckpoint from './scenarios/import-checkpoint.mjs';
import * as interruptedRun from './scenarios/interrupted-run.mjs';
import * as jobFeatures from './scenarios/job-features.mjs';
import * as jobPacing from './scenarios/job-pacing.mjs';
import * as jobPayloads from './scenarios/job-payloads.mjs';
import * as jobRepairs from './scenarios/job-repairs.mjs';
import * as kindReports from './scenarios/kind-reports.mjs';
import * as leasedBacklog from './scenarios/leased-backlog.mjs';
import * as leasedMoves from './scenarios/leased-moves.mjs';
import * as leasedRecords from './scenarios/leased-records.mjs';
import * as leasedRetries from './scenarios/leased-retries.mjs';
import * as leases from './scenarios/leases.mjs';
import * as letterPositions from './scenarios/letter-positions.mjs';
import * as limits from './scenarios/limits.mjs';
import * as logEnds from './scenarios/log-ends.mjs';
import * as logEpochs from './scenarios/log-epochs.mjs';
import * as logLoss from './scenarios/log-loss.mjs';
import * as migratedQueue from './scenarios/migrated-queue.mjs';
import * as movedQueue from './scenarios/moved-queue.mjs';
import * as namedBroadcast from './scenarios/named-broadcast.mjs';
import * as namedLimits from './scenarios/named-limits.mjs';
import * as newKind from './scenarios/new-kind.mjs';
import * as numberedCheckpoints from './scenarios/numbered-checkpoints.mjs';
import * as numberedCommits from './scenarios/numbered-commits.mjs';
import * as offloadedValues from './scenarios/offloaded-values.mjs';
import * as outboxDelay from './scenarios/outbox-delay.mjs';
import * as outboxExternal from './scenarios/outbox-external.mjs';
import * as outboxOption from './scenarios/outbox-option.mjs';
import * as outboxPayload from './scenarios/outbox-payload.mjs';
import * as outboxServer from './scenarios/outbox-server.mjs';
import * as outboxStore from './scenarios/outbox-store.mjs';
import * as outboxTopic from './scenarios/outbox-topic.mjs';
import * as outboxVersion from './scenarios/outbox-version.mjs';
import * as paddedIndex from './scenarios/padded-index.mjs';
import * as partitionedQueue from './scenarios/partitioned-queue.mjs';
import * as passedCrash from './scenarios/passed-crash.mjs';
import * as patternStart from './scenarios/pattern-start.mjs';
import * as pattern from './scenarios/pattern.mjs';
import * as patternNote from './scenarios/pattern-note.mjs';
import * as payloadVersions from './scenarios/payload-versions.mjs';
import * as positionKeys from './scenarios/position-keys.mjs';
import * as positionTopic from './scenarios/position-topic.mjs';
import * as recordedCalls from './scenarios/recorded-calls.mjs';
import * as redrivenEvents from './scenarios/redriven-events.mjs';
import * as repairs from './scenarios/repairs.mjs';
import * as replacedJournal from './scenarios/replaced-journal.mjs';
import * as replayWindows from './scenarios/replay-windows.mjs';
import * as restorableDiscard from './scenarios/restorable-discard.mjs';
import * as routerSnapshot from './scenarios/router-snapshot.mjs';
import * as schedule from './scenarios/schedule.mjs';
import * as security from './scenarios/security.mjs';
import * as segmentMarkers from './scenarios/segment-markers.mjs';
import * as shareGroups from './scenarios/share-groups.mjs';
import * as skippedKinds from './scenarios/skipped-kinds.mjs';
import * as slowLeases from './scenarios/slow-leases.mjs';
import * as slowedJobs from './scenarios/slowed-jobs.mjs';
import * as stateCopy from './scenarios/state-copy.mjs';
import * as statedRetention from './scenarios/stated-retention.mjs';
import * as storedJobs from './scenarios/stored-jobs.mjs';
import * as tenantResults from './scenarios/tenant-results.mjs';
import * as tenantWaits from './scenarios/tenant-waits.mjs';
import * as trackedJobs from './scenarios/tracked-jobs.mjs';
import * as transactions from './scenarios/transactions.mjs';
import * as transportEnvelope from './scenarios/transport-envelope.mjs';
import * as unsyncedTopic from './scenarios/unsynced-topic.mjs';

const onBrokers = (value) => ({ 'single-node': value, cluster: value });

export const VERSIONS = {
  v2: {
    stores: {
      ...onBrokers({ transactions, consumerGroups, shareGroups, compaction, partitionedQueue, schedule }),
      redis: { compaction, partitionedQueue, schedule },
      postgres: { inbox },
    },
  },
  v3: {
    brokerSettings: onBrokers(security.BROKER_SETTINGS),
    stores: {
      ...onBrokers({ leases, migratedQueue, trackedJobs, limits, security }),
      redis: { leases, migratedQueue, trackedJobs },
    },
  },
  v4: { stores: { 'single-node': { flows }, redis: { flows } } },
  v5: {
    stores: {
      ...onBrokers({ storedJobs, jobFeatures, movedQueue, schedule }),
      redis: { storedJobs, jobFeatures, movedQueue, schedule },
    },
  },
  v6: {
    stores: {
      'single-node': { earlyOutput, pattern, brokerAdmin, backup },
      cluster: { earlyOutput, pattern, brokerAdmin, unsyncedTopic },
      redis: { earlyOutput, pattern },
    },
  },
  v7: {
    brokerSettings: { 'single-node': patternNote.BROKER_SETTINGS },
    writerSettings: { cluster: initialCopy.WRITER_SETTINGS },
    nodes: cordon.NODES,
    stores: {
      'single-node': { patternNote, paddedIndex, namedBroadcast },
      cluster: { paddedIndex, namedBroadcast, segmentMarkers, initialCopy, cordon },
      redis: { paddedIndex, namedBroadcast },
    },
  },
  v8: { stores: { 'single-node': { jobPayloads } } },
  v9: { stores: { ...onBrokers({ slowLeases }), redis: { slowLeases } } },
  v10: { stores: { 'single-node': { recordedCalls }, redis: { recordedCalls } } },
  v11: {
    writerSettings: { cluster: offloadedValues.WRITER_SETTINGS },
    stores: {
      'single-node': { repairs, jobRepairs, redrivenEvents, blockedKey, checkpoints, expiredJobs, tenantWaits },
      cluster: { offloadedValues },
      redis: { repairs, jobRepairs, redrivenEvents, blockedKey, expiredJobs },
      postgres: { outboxPayload },
    },
  },
  v12: { stores: { 'single-node': { decommission, blockedKey }, cluster: { logLoss }, postgres: { outboxDelay } } },
  v13: {
    stores: {
      'single-node': { eventKinds, headerCopies, interruptedRun, restorableDiscard, transportEnvelope },
      redis: { eventKinds, headerCopies, interruptedRun, restorableDiscard, transportEnvelope },
      postgres: { outboxExternal },
    },
  },
  v14: { stores: { redis: { stateCopy }, postgres: { outboxServer } } },
  v15: { stores: { 'single-node': { jobPacing }, redis: { jobPacing, importCheckpoint } } },
  v16: { stores: { 'single-node': { handledBy }, redis: { handledBy, positionKeys }, postgres: { inboxPositions } } },
  v17: { stores: { redis: { channelIndex }, postgres: { outboxOption } } },
  v18: { stores: { 'single-node': { kindReports }, redis: { kindReports } } },
  v19: { stores: { 'single-node': { logEnds } } },
  v20: { stores: { postgres: { outboxStore } } },
  v21: { stores: { 'single-node': { logEpochs } } },
  v22: { stores: { redis: { routerSnapshot } } },
  v23: { stores: { redis: { dedupeKeys } } },
  // Not a format of its own: the lease state of log-based queues, as 0.9.0 writes it.
  'v23-leases': {
    stores: {
      'single-node': { leasedBacklog, leasedRetries, leasedMoves },
      cluster: { leasedBacklog, leasedMoves },
      redis: { leasedBacklog, leasedRetries, leasedMoves },
    },
  },
  'v23-lease-consumer': { stores: { 'single-node': { leasedRecords } } },
  v24: { stores: { redis: { replayWindows }, postgres: { statedRetention } } },
  v25: {
    // No current code writes a lease journal, so the writer starts with a copy of this fixture.
    basedOn: { 'single-node': 'v23-leases' },
    stores: {
      'single-node': { payloadVersions, convertedLeases },
      redis: { payloadVersions },
      postgres: { outboxVersion },
    },
  },
  'v25-rest': {
    basedOn: { 'single-node': 'v23-lease-consumer' },
    stores: { 'single-node': { replacedJournal, slowedJobs } },
  },
  v26: {
    stores: {
      'single-node': { skippedKinds, positionTopic },
      redis: { skippedKinds, numberedCommits, numberedCheckpoints, deletionTimes },
      postgres: { inboxIdentities },
    },
  },
  // Each scenario of PostgreSQL loads the whole dump, so the second one of version 26 has its own fixture.
  'v26-outbox': { stores: { postgres: { outboxTopic } } },
  v27: { stores: { 'single-node': { letterPositions }, redis: { letterPositions } } },
  v28: { stores: { 'single-node': { namedLimits }, cluster: { namedLimits } } },
  v29: {
    stores: {
      'single-node': { skippedKinds, newKind, patternStart, droppedResult, endedHold, passedCrash },
      redis: { skippedKinds, newKind, patternStart },
      postgres: { outboxStore },
    },
  },
  'v29-results': { stores: { 'single-node': { tenantResults } } },
};
