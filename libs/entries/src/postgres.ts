export * from '@trunkline/postgres';
