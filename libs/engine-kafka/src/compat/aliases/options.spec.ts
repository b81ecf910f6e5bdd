import { expect, it } from '@jest/globals';
import { kafka } from '../../engine.js';
import { KAFKA_DEFAULTS, kafkaSettings } from '../../options.js';

const brokers = ['localhost:9092'];

it('reads and validates options under their deprecated names', () => {
  const settings = kafkaSettings({ brokers, messageBytesMax: 5, bufferBytesMax: 70_000 });
  expect(settings).toMatchObject({ maxMessageBytes: 5, maxBufferBytes: 70_000 });
  expect(() => kafka({ brokers, messageBytesMax: 0 })).toThrow('messageBytesMax must be an integer from 1');
});

it.each(['messageBytesMax', 'maxMessageBytes'])('lets %s override a copy of the defaults', (name) => {
  const { messageBytesMax, maxMessageBytes } = KAFKA_DEFAULTS;
  expect(messageBytesMax).toBe(maxMessageBytes);
  expect(kafka({ brokers, messageBytesMax, maxMessageBytes, [name]: 5 }).messageBytesMax).toBe(5);
});
