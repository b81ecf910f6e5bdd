export * from '@trunkline/engine-redis';
