import { expect, it } from '@jest/globals';
import { FlatBodyPipe } from './flat-body.pipe.js';

it('refuses a body with over 100 fields', () => {
  const check = (length: number) => () =>
    new FlatBodyPipe().transform(Object.fromEntries(Array.from({ length }, (_, n) => [`k${n}`, 1])), { type: 'body' });
  expect(check(100)).not.toThrow();
  expect(check(101)).toThrow(
    expect.objectContaining({ response: expect.objectContaining({ message: ['the body has more than 100 fields'] }) }),
  );
});
