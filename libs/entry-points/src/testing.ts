export {
  createTestBus,
  testMessage,
  type HandlerCall,
  type HandlerSpy,
  type SentMessage,
  TestBus,
  type TestBusOptions,
  type TestDeadLetter,
  type WaitOptions,
} from '@trunkline/nest/testing';
