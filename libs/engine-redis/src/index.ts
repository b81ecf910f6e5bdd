export { copyBullMqQueue } from './bullmq/copy-queue.js';
export { type BullMqImportOptions, importBullMq } from './bullmq/import-bullmq.js';
export type { BullMqImportReport } from './bullmq/report.js';
export { type DedupeStoreOptions, RedisDedupeStore, redisDedupeStore } from './dedupe-store.js';
export type { ChannelOverview, GroupOverview } from './overview.js';
export { RedisEngine, redis } from './engine.js';
export type { RedisOptions, SentinelOptions } from './options.js';
