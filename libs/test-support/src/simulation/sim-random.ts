export { SeededRandom as SimRandom } from '@trunkline/platform';
