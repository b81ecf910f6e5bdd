import { describeEngineWithJobStore } from '@trunkline/testing';
import { brokerJobStore } from './job-store-worlds.js';

describeEngineWithJobStore('kafka, on a Trunkline broker, with the bus', brokerJobStore(-44), { withBus: true });
