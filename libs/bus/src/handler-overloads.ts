// The types of the last overloads of `Bus.subscribe` and `Bus.work`. When no overload matches, the compiler shows only the
// error of the last one. That one therefore accepts every valid call, so that its error is about the actual mistake.
import type { Queue, Topic, TrackedQueue } from './core/contracts/contract.js';
import type { BatchHandler, BatchOptions, SubscribeHandler, WorkHandler } from './core/options/handler-options.js';
import type { JobBatchHandler, JobHandler, UntrackedQueue } from './queues/tracked/job-types.js';
import type { PayloadOf, TopicList, TopicPattern } from './topics/topic-pattern.js';

/** `Size` stays `never` without `batch`. A type parameter for the entire option would accept misspelled keys in it. */
export interface OptionalBatch<Size> {
  readonly batch?: BatchOptions & { readonly size: Size };
}

type ByBatch<Size, Single, Batch> = [Size] extends [never] ? Single : Batch;

/** The payload of any contract that `subscribe` or `work` takes. */
export type PayloadFrom<Source> = [Source] extends [infer Topics extends TopicList]
  ? PayloadOf<Topics>
  : [Source] extends [Topic<infer T, never> | TopicPattern<infer T> | Queue<infer T, never>]
    ? T
    : never;

/** The handler that a topic, a list of topics or a pattern requires. */
export type SubscriberOf<Source, Size> = [Source] extends [infer Topics extends TopicList]
  ? ByBatch<Size, SubscribeHandler<PayloadOf<Topics>>, BatchHandler<PayloadOf<Topics>>>
  : [Source] extends [Topic<infer T, never> | TopicPattern<infer T>]
    ? ByBatch<Size, SubscribeHandler<T>, BatchHandler<T>>
    : never;

/** The handler that a queue requires. */
export type WorkerOf<Source, Size> = [Source] extends [
  TrackedQueue<infer T, never, unknown, infer Result, unknown, infer Output>,
]
  ? ByBatch<Size, JobHandler<T, Result, Output>, JobBatchHandler<T, Result, Output>>
  : [Source] extends [UntrackedQueue<infer T, never>]
    ? ByBatch<Size, WorkHandler<T>, BatchHandler<T>>
    : never;
