import { describeEngineWithJobStore } from '@trunkline/test-support';
import { brokerJobStore } from './job-store-worlds.js';

describeEngineWithJobStore('kafka, on a Trunkline broker, with the bus', brokerJobStore(-44), { withBus: true });
