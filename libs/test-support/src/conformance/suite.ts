import { describe, expect, it, jest } from '@jest/globals';
import { describeAsyncContext } from './bus/async-context.js';
import { describeBroadcast } from './port/broadcast.js';
import { describeRoutedRuns } from './bus/routed-runs.js';
import { describeRouting } from './bus/routing.js';
import { describeBusReplies } from './bus/replies.js';
import { describeBacklog } from './bus/backlog.js';
import { describeBusDeadLetters } from './bus/dead-letters.js';
import { describeBusDelays } from './bus/delays.js';
import { describeBatches } from './bus/batches.js';
import { describeBusHandling } from './bus/handlers.js';
import { describeBusOptions } from './bus/options.js';
import { describeClosedHistory } from './bus/closed-history.js';
import { describeBusPausing } from './bus/pausing.js';
import { describeBusPubSub } from './bus/pub-sub.js';
import { describeBusQueues } from './bus/queues.js';
import { describeCircuitBreaker } from './bus/circuit-breaker.js';
import { describeGroupLimits } from './bus/group-limits.js';
import { describeGlobalConcurrency } from './bus/global-concurrency.js';
import { describeBusRates } from './bus/rate-limits.js';
import { describeBusRequests } from './bus/requests.js';
import { describeBusStreams } from './bus/streams.js';
import { describeBusTables } from './bus/tables.js';
import { describeBusTransactions } from './bus/transactions.js';
import { describeBusUploads } from './bus/uploads.js';
import { describeFailureHooks } from './bus/failure-hooks.js';
import { describeJobFeatures } from './bus/job-features.js';
import { describeJobRaces } from './bus/job-races.js';
import { describeReplays } from './bus/replays.js';
import { describeRepairModel } from './bus/repair-model.js';
import { describeStoredQueues } from './bus/stored-queues.js';
import { describeTelemetry } from './bus/telemetry.js';
import { describeJobRepairs } from './bus/job-repairs.js';
import { describeJobStatuses } from './bus/job-statuses.js';
import { describeTrackedJobs } from './bus/tracked-jobs.js';
import { describeEventLoop } from './bus/event-loop.js';
import { describeOverloadedResponders } from './bus/overloaded-responders.js';
import { describeEventKinds } from './bus/event-kinds.js';
import { describeRedrivenEvents } from './bus/redriven-events.js';
import { describeReusedObjects } from './bus/reused-objects.js';
import { describeRestarts } from './bus/restarts.js';
import { describeUnfinishedJobs } from './bus/unfinished-jobs.js';
import { describeDiscards } from './bus/discards.js';
import { describeRemovedPayloads } from './bus/removed-payloads.js';
import { describeVersions } from './bus/versions.js';
import { describeOtherProducers } from './bus/other-producers.js';
import { describeDuplicates } from './bus/duplicates.js';
import { describeEnvironments } from './bus/environments.js';
import { describeGroups } from './port/groups.js';
import { featuresOf } from './features.js';
import { type EngineUnderTest, Kit } from './kit.js';
import { describeHistory } from './port/history.js';
import { describeJobStore } from './port/job-store.js';
import { describePoison } from './bus/poison-messages.js';
import { describePublishing } from './port/publishing.js';
import { describeRetries } from './port/retries.js';
import { describeSpends } from './port/spends.js';
import { describeClosedHandlers } from './bus/closed-handlers.js';
import { describeLookAhead } from './bus/look-ahead.js';
import { describeBlockedKeys } from './bus/blocked-keys.js';
import { describeGroupMoves } from './bus/group-moves.js';
import { describeSlowHandlers } from './bus/slow-handlers.js';

export { type EngineFeatures, featuresOf } from './features.js';
export type { EngineUnderTest, EngineWorld } from './kit.js';

/** Allows for a test on a real cluster, on a busy machine. */
const TEST_MS = 120_000;

/**
 * The conformance suite: the behaviour required of every engine, and the bus's patterns on top of it. Each claimed
 * feature is tested. The bus rejects unclaimed features at start-up.
 */
export function describeEngine(name: string, tested: EngineUnderTest): void {
  describe(`the engine ${name}`, () => {
    jest.setTimeout(TEST_MS);
    const kit = new Kit(tested);
    const claimed = Object.entries(tested.features).flatMap(([feature, has]) => (has ? [feature] : []));
    it(`claims ${claimed.join(', ')}`, async () => {
      const { capabilities } = await kit.engine(); // Started, because some features depend on the brokers.
      expect(featuresOf(capabilities)).toEqual(tested.features);
    });
    describeAsyncContext(kit);
    describePublishing(kit);
    describeGroups(kit);
    describeRetries(kit);
    describeBroadcast(kit);
    // A crash makes the client repeat a spend, and these tests expect exact debts.
    if (tested.features.globalRates && tested.crashes !== true) describeSpends(kit);
    if (tested.features.replay) describeHistory(kit);
    if (tested.features.replay) describeClosedHistory(kit);
    if (tested.features.replay) describeReplays(kit);
    describeBusPubSub(kit);
    describeBusQueues(kit);
    if (tested.hasJobStore === true) describeJobStore(kit);
    if (tested.hasJobStore === true) describeStoredQueues(kit);
    if (tested.hasJobStore === true) describeJobFeatures(kit);
    if (tested.features.replay) describeFailureHooks(kit);
    if (tested.features.replay) describeRepairModel(kit);
    describeBusDelays(kit);
    if (tested.features.replay) describeBacklog(kit);
    describeBusRates(kit);
    describeGlobalConcurrency(kit);
    if (tested.features.replay) describeCircuitBreaker(kit);
    if (tested.features.replay) describeGroupLimits(kit);
    if (tested.features.replay) describeBusHandling(kit);
    if (tested.features.replay) describeBatches(kit);
    if (tested.features.replay) describeBusDeadLetters(kit);
    if (tested.features.replay) describeRedrivenEvents(kit);
    if (tested.features.replay) describeEventKinds(kit);
    if (tested.features.replay) describeBusTables(kit);
    if (tested.features.replay) describeTrackedJobs(kit);
    if (tested.features.replay) describeJobStatuses(kit);
    if (tested.features.replay) describeJobRepairs(kit);
    if (tested.features.replay) describeDiscards(kit);
    if (tested.features.replay) describeRemovedPayloads(kit);
    if (tested.features.replay) describeJobRaces(kit);
    if (tested.features.partitionedBroadcast) {
      describeBusPausing(kit);
      describeBusRequests(kit);
      describeBusReplies(kit);
      describeOverloadedResponders(kit);
      if (tested.routesCalls === true) {
        describeRouting(kit);
        describeRoutedRuns(kit);
      }
      describeBusStreams(kit);
      describeBusUploads(kit);
    }
    if (tested.features.transactions) describeBusTransactions(kit);
    if (tested.features.replay && tested.features.partitionedBroadcast) describeTelemetry(kit);
    if (tested.features.replay && tested.features.partitionedBroadcast) describeEnvironments(kit);
    describeBusOptions(kit);
    describeReusedObjects(kit);
    describeDuplicates(kit);
    describeOtherProducers(kit);
    describeVersions(kit);
    describeSlowHandlers(kit);
    describeBlockedKeys(kit);
    describeLookAhead(kit);
    if (tested.features.multiProcess || tested.features.durable) describeEventLoop(kit);
    describeClosedHandlers(kit);
    describeGroupMoves(kit);
    if (tested.features.replay) describePoison(kit);
    if (tested.features.replay) describeRestarts(kit);
    describeUnfinishedJobs(kit);
  });
}

/** The tests of the port `JobStore`, for an engine that has it. With `withBus`, also those of queues on top of it. */
export function describeEngineWithJobStore(name: string, tested: EngineUnderTest, { withBus = false } = {}): void {
  describe(`the job store of ${name}`, () => {
    jest.setTimeout(TEST_MS);
    const kit = new Kit({ ...tested, hasJobStore: true });
    describeJobStore(kit);
    if (!withBus) return;
    describeStoredQueues(kit);
    describeJobFeatures(kit);
    describeFailureHooks(kit);
    describeQueues(kit);
  });
}

/** The tests of queues, for an engine that is set up to use the bus's log-based store. */
export function describeLogBasedQueues(name: string, tested: EngineUnderTest): void {
  describe(`log-based queues on ${name}`, () => {
    jest.setTimeout(TEST_MS);
    describeQueues(new Kit(tested));
  });
}

function describeQueues(kit: Kit): void {
  describeBusQueues(kit);
  describeBusDelays(kit);
  describeBacklog(kit);
  describeBusRates(kit);
  describeGlobalConcurrency(kit);
  describeCircuitBreaker(kit);
  describeGroupLimits(kit);
  describeBusHandling(kit);
  describeBatches(kit);
  describeBusDeadLetters(kit);
  describeTrackedJobs(kit);
  describeJobStatuses(kit);
  describeJobRepairs(kit);
  describeVersions(kit);
  describeDiscards(kit);
  describeRemovedPayloads(kit);
  describeJobRaces(kit);
  describeRepairModel(kit);
  describeBusPausing(kit);
  describeRestarts(kit);
}
