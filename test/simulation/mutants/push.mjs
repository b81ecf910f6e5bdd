// Bugs in the push path. See ./index.d.mts for the format.
const SUBSCRIBED_FETCH = 'libs/broker/src/fetch/subscribed-fetch.ts';
const FETCHER = 'libs/kafka-client/src/consumer/fetcher.ts';
const PUSH_SESSION = 'libs/broker/src/server/push/push-session.ts';
const ADVANCE = 'read.of.fetchOffset = read.nextOffset;';

export const PUSH = [
  {
    name: 'a push subscription skips a record',
    source: 'the broker continues at the offset after the last pushed batch',
    foundBy: 'system',
    changes: [{ file: SUBSCRIBED_FETCH, find: ADVANCE, replace: 'read.of.fetchOffset = read.nextOffset + 1;' }],
  },
  {
    name: 'a push subscription sends a batch twice',
    source: 'no delivered data is read twice',
    foundBy: 'system',
    changes: [
      {
        file: SUBSCRIBED_FETCH,
        find: ADVANCE,
        replace: 'read.of.fetchOffset = Math.max(read.of.fetchOffset + 1, read.nextOffset - 1);',
      },
    ],
  },
  {
    name: 'a push subscription is not renewed after a lost connection',
    source: 'a consumer continues from its own positions',
    foundBy: 'system',
    changes: [
      {
        file: FETCHER,
        find: 'if (error !== undefined) return void this.#onResponse(request, error, undefined);',
        replace: 'if (error !== undefined) return;',
      },
    ],
  },
  {
    name: 'a push subscription ignores a partition that moves to its broker',
    source: 'a subscription is replaced when its partitions change',
    foundBy: 'cluster',
    changes: [
      {
        file: 'libs/kafka-client/src/consumer/fetch/leader-fetches.ts',
        find: 'else if (state.fetch === undefined) isIncomplete = true;',
        replace: '',
      },
    ],
  },
  {
    name: 'a push subscription ignores exhausted credit',
    source: 'a subscription runs while its credit is positive',
    foundBy: 'cluster',
    changes: [{ file: PUSH_SESSION, find: 'else if (subscription.creditBytes > 0) this', replace: 'else this' }],
  },
  {
    name: 'a push subscription stays blocked after it gets credit',
    source: 'a subscription runs while its credit is positive',
    foundBy: 'cluster',
    changes: [{ file: PUSH_SESSION, find: 'if (wasBlocked && subscription.creditBytes > 0)', replace: 'if (false)' }],
  },
];
