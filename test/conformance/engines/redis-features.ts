/** The features of the Redis engine, both on one server and on a cluster. */
export const REDIS_FEATURES = {
  durable: true,
  orderedByKey: true,
  multiProcess: true,
  replay: true,
  partitionedBroadcast: true,
  nativeDelay: true,
  dedupes: true,
  transactions: false,
  globalRates: true,
  globalConcurrency: true,
} as const;
