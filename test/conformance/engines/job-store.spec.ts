import { describeEngineWithJobStore } from '@trunkline/test-support';
import { EMBEDDED_JOB_STORE, brokerJobStore } from './job-store-worlds.js';

describeEngineWithJobStore('embedded, on disk', EMBEDDED_JOB_STORE, { withBus: true });
describeEngineWithJobStore('kafka, on a Trunkline broker', brokerJobStore(-43));
