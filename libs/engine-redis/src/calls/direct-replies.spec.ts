import { expect, it } from '@jest/globals';
import { DirectReplies } from './direct-replies.js';
import { readFrames } from './frame-codec.js';

it('gives each caller only its own replies from a used buffer', () => {
  const call = 'echo';
  const out = Buffer.alloc(100_000, 0xff);
  const direct = new DirectReplies();
  direct.take([{ kind: 'attach', call, slots: 10, isResumed: false, state: 'active', running: [] }], out);
  const replies = ['ada', 'bob', 'ada'].map((session, index) => {
    const id = String(index);
    const body = Buffer.alloc(5_000, id);
    direct.received({ kind: 'caller', session, count: 1 });
    direct.received({ kind: 'deliver', call, id, owner: '', remainingMs: 1_000, isBorrowing: false, body });
    return { kind: 'reply', call, id, body } as const;
  });
  const received = [...direct.take(replies, out)!.messages].map(([caller, bytes]) => [caller, readFrames(call, bytes)]);
  expect(Object.fromEntries(received)).toEqual({ ada: [replies[0], replies[2]], bob: [replies[1]] });
});
