export type { HandlerCall, HandlerSpy } from './spies.js';
export type { SentMessage } from './sent-messages.js';
export { type TestBusOptions, type TestDeadLetter, TestBus, createTestBus } from './test-bus.js';
export { testMessage } from './test-message.js';
export type { WaitOptions } from './wait-options.js';
