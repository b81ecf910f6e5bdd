/** The features of the Kafka engine on Trunkline's broker and on Apache Kafka. */
export const KAFKA_FEATURES = {
  durable: true,
  orderedByKey: true,
  multiProcess: true,
  replay: true,
  partitionedBroadcast: true,
  nativeDelay: false,
  dedupes: false,
  transactions: true,
  globalRates: false,
  globalConcurrency: false,
} as const;

/** Trunkline's broker adds the features that need its protocol extensions. */
export const TRUNKLINE_FEATURES = {
  ...KAFKA_FEATURES,
  dedupes: true,
  globalRates: true,
  globalConcurrency: true,
} as const;
