export {
  createPlannedTopics,
  type EnginePorts,
  kafka,
  KAFKA_DEFAULTS,
  KafkaClient,
  KafkaEngine,
  type KafkaOptions,
  type OauthToken,
  type SaslOptions,
  type TlsOptions,
  type TopicCreation,
} from '@trunkline/engine-kafka';

// Released by accident. Trunkline's own packages import these from `@trunkline/engine-kafka`.
export {
  /** @deprecated Internal to Trunkline. */
  kafkaOverLinks,
} from '@trunkline/engine-kafka';
