export {
  type BullMqImportOptions,
  type BullMqImportReport,
  type ChannelOverview,
  type DedupeStoreOptions,
  type GroupOverview,
  RedisDedupeStore,
  RedisEngine,
  type RedisOptions,
  type SentinelOptions,
  importBullMq,
  redis,
  redisDedupeStore,
} from '@trunkline/engine-redis';
