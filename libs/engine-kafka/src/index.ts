export { KafkaClient } from '@trunkline/kafka-client';
export { createPlannedTopics } from './create-topics.js';
export { type EnginePorts, KafkaEngine, kafka, kafkaOverLinks } from './engine.js';
export { JobTopics } from './job-logs/job-topics.js';
export { type Deletion, TopicReaders } from './job-logs/topic-readers.js';
export type { KafkaOptions, OauthToken, SaslOptions, TlsOptions } from './options.js';
