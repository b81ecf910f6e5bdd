import { describe, expect, it, jest } from '@jest/globals';
import { describeAsyncContext } from './engine-conformance-async-context.js';
import { describeBroadcast } from './engine-conformance-broadcast.js';
import { describeBusAnswers } from './engine-conformance-bus-answers.js';
import { describeBusDeadLetters } from './engine-conformance-bus-dead-letters.js';
import { describeBusDelays } from './engine-conformance-bus-delays.js';
import { describeBusHandling } from './engine-conformance-bus-handling.js';
import { describeBusOptions } from './engine-conformance-bus-options.js';
import { describeBusPausing } from './engine-conformance-bus-pausing.js';
import { describeBusPubSub } from './engine-conformance-bus-pub-sub.js';
import { describeBusQueues } from './engine-conformance-bus-queues.js';
import { describeBusRates } from './engine-conformance-bus-rates.js';
import { describeBusRequests } from './engine-conformance-bus-requests.js';
import { describeBusStreams } from './engine-conformance-bus-streams.js';
import { describeBusTables } from './engine-conformance-bus-tables.js';
import { describeBusTransactions } from './engine-conformance-bus-transactions.js';
import { describeBusUploads } from './engine-conformance-bus-uploads.js';
import { describeChanges } from './engine-conformance-changes.js';
import { describeDuplicates } from './engine-conformance-duplicates.js';
import { describeGroups } from './engine-conformance-groups.js';
import { type EngineUnderTest, Kit } from './engine-conformance-kit.js';
import { describeHistory } from './engine-conformance-history.js';
import { describePoison } from './engine-conformance-poison.js';
import { describePublishing } from './engine-conformance-publishing.js';
import { describeRetries } from './engine-conformance-retries.js';
import { describeSlowHandlers } from './engine-conformance-slow.js';

export type { EngineUnderTest, EngineWorld } from './engine-conformance-kit.js';

/** A test on a cluster over sockets, on a machine that does other things too. */
const TEST_MS = 120_000;

/**
 * What every engine must do, and what the patterns of the bus do on it. A feature that the engine claims is tested; what
 * it does not claim has no test here, and the bus refuses it at start-up.
 */
export function describeEngine(name: string, tested: EngineUnderTest): void {
  describe(`the engine ${name}`, () => {
    jest.setTimeout(TEST_MS);
    const kit = new Kit(tested);
    const claimed = Object.entries(tested.features).flatMap(([feature, has]) => (has ? [feature] : []));
    it(`claims ${claimed.join(', ')}`, async () => {
      const { features } = await kit.engine(); // Started: some depend on the brokers.
      expect(features).toEqual(tested.features);
    });
    describeAsyncContext(kit);
    describePublishing(kit);
    describeGroups(kit);
    describeRetries(kit);
    describeBroadcast(kit);
    if (tested.features.replay) describeHistory(kit);
    describeBusPubSub(kit);
    describeBusQueues(kit);
    describeBusDelays(kit);
    describeBusRates(kit);
    if (tested.features.replay) describeBusHandling(kit);
    if (tested.features.replay) describeBusDeadLetters(kit);
    if (tested.features.replay) describeBusTables(kit);
    if (tested.features.partitionedBroadcast) {
      describeBusPausing(kit);
      describeBusRequests(kit);
      describeBusAnswers(kit);
      describeBusStreams(kit);
      describeBusUploads(kit);
    }
    if (tested.features.transactions) describeBusTransactions(kit);
    describeBusOptions(kit);
    describeDuplicates(kit);
    describeSlowHandlers(kit);
    if (tested.features.replay) describePoison(kit);
    if (tested.features.replay) describeChanges(kit);
  });
}
