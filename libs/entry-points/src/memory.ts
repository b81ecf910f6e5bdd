export { memory, MemoryEngine, type MemoryOptions, MemoryStore, type StoreOptions } from '@trunkline/engine-memory';
