export * from '@trunkline/claims';
