import { expect, it } from '@jest/globals';
import { MemoryStore, memory } from '../../index.js';

it('reads options under their deprecated names', () => {
  expect(memory({ messageBytesMax: 5 }).messageBytesMax).toBe(5);
  const store = new MemoryStore({ messagesMax: 3, bytesMax: 10 });
  store.ensure({ channel: 'c' });
  expect(store.partitionsOf('c')[0]!.limits).toEqual({ messagesMax: 3, bytesMax: 10 });
});
