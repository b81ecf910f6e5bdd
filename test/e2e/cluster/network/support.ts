// The benchmark runs this folder outside Jest, where the index of @trunkline/test-support cannot be loaded.
export { RawClient } from '../../../../libs/test-support/src/broker/raw-client.js';
export { until } from '../../../../libs/test-support/src/until.js';
