export * from '@trunkline/engine-memory';
