export {
  type EnginePorts,
  kafka,
  KafkaClient,
  KafkaEngine,
  type KafkaOptions,
  type OauthToken,
  type SaslOptions,
  type TlsOptions,
} from '@trunkline/engine-kafka';
