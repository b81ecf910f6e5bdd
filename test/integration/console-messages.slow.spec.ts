import { memory } from '@trunkline/engine-memory';
import { describeConsoleMessages } from './console/messages.js';

describeConsoleMessages('the memory engine', async () => ({ engine: memory() }));
