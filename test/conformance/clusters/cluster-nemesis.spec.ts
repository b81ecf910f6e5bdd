import { startThreeBrokers } from '../cluster-fixture.js';
import { describeWithBrokerCrashes } from '../broker-crashes.js';
import { TRUNKLINE_FEATURES } from '../kafka-features.js';

describeWithBrokerCrashes(
  'embedded, three brokers that are killed',
  { ...TRUNKLINE_FEATURES, durable: false },
  startThreeBrokers,
);
