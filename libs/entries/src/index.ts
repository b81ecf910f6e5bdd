export * from '@trunkline/nest';
