export { VirtualClock as ManualClock } from '@trunkline/platform';
