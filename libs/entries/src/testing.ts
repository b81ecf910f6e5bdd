export * from '@trunkline/nest/testing';
