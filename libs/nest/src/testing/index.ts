export type { HandlerCall, HandlerSpy, SentMessage } from './spies.js';
export { type TestBusOptions, type TestDeadLetter, TestBus, createTestBus } from './test-bus.js';
export type { WaitOptions } from './wait-options.js';
