export * from '@trunkline/engine-embedded';
