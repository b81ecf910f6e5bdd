export * from '@trunkline/bus/api';
export * from '@trunkline/nest/api';
