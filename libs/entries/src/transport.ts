export * from '@trunkline/nest/transport';
