// Bugs in the push path. See ./index.d.mts for the format.
const SUBSCRIBED_FETCH = 'libs/broker/src/fetch/subscribed-fetch.ts';
const FETCHER = 'libs/client/src/consumer/fetcher.ts';
const PUSH_SESSION = 'libs/broker/src/server/push/push-session.ts';
const BACKGROUND_COMMIT = 'libs/client/src/group/commits/background-commit.ts';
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
        file: 'libs/client/src/consumer/fetch/leader-fetches.ts',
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
  {
    name: 'a background push commit is overtaken by an awaited commit',
    source: 'a member has one commit in flight, on either connection',
    foundBy: 'cluster',
    first: 4,
    stride: 5,
    changes: [
      {
        file: BACKGROUND_COMMIT,
        find: 'this.#subscription = push.',
        replace: 'this.giveUp = () => resolve(undefined);\nthis.#subscription = push.',
      },
      { file: BACKGROUND_COMMIT, find: 'this.#subscription?.stop();', replace: 'this.giveUp();' },
    ],
  },
  {
    name: 'a background push commit that a former coordinator rejects counts as committed',
    source: 'a commit is retried at the new coordinator',
    foundBy: 'cluster',
    first: 4,
    stride: 5,
    changes: [
      {
        file: BACKGROUND_COMMIT,
        find: 'response: resolve,',
        replace:
          'response: (one) => resolve(one.body.topics[0].partitions[0].errorCode === 16 ? { ...one, body: { topics: [] } } : one),',
      },
    ],
  },
];
