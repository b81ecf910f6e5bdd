export {
  TrunklineConsoleModule,
  type TrunklineConsoleMount,
  type TrunklineConsoleOptions,
} from '@trunkline/console/nest';
