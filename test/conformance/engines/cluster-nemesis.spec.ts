import { startThreeBrokers } from '../cluster-fixture.js';
import { describeWithBrokerCrashes } from '../broker-crashes.js';
import { KAFKA_FEATURES } from '../kafka-features.js';

describeWithBrokerCrashes(
  'embedded, three brokers that are killed',
  { ...KAFKA_FEATURES, durable: false },
  startThreeBrokers,
);
