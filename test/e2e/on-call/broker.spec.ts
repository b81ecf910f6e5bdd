import { testOnCall } from './on-call.js';

testOnCall('broker');
