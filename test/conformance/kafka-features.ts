/** The features of the Kafka engine on any broker. Apache Kafka also has transactions. */
export const KAFKA_FEATURES = {
  durable: true,
  orderedByKey: true,
  multiProcess: true,
  replay: true,
  partitionedBroadcast: true,
  nativeDelay: false,
  dedupes: false,
  transactions: false,
  countsMembers: true,
  globalRates: false,
} as const;
