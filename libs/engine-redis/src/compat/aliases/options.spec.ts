import { expect, it } from '@jest/globals';
import { REDIS_DEFAULTS, redisSettings } from '../../options.js';

const url = 'redis://localhost';

it('reads and validates options under their deprecated names', () => {
  const settings = redisSettings({ url, messageBytesMax: 5, bufferBytesMax: 70_000, replayMessagesMax: 0 });
  expect(settings).toMatchObject({ maxMessageBytes: 5, maxBufferBytes: 70_000, maxReplayMessages: 0 });
  expect(() => redisSettings({ url, messageBytesMax: 0 })).toThrow('messageBytesMax must be an integer from 1');
});

it.each(['messageBytesMax', 'maxMessageBytes'])('lets %s override a copy of the defaults', (name) => {
  expect(redisSettings({ ...REDIS_DEFAULTS, url, [name]: 5 }).maxMessageBytes).toBe(5);
});
