export * from '@trunkline/engine-kafka';
