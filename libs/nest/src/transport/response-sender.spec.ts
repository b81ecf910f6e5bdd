import { describe, expect, it } from '@jest/globals';
import { Observable, from } from 'rxjs';
import { type RpcResponse, ResponseSender } from './response-sender.js';

function recording() {
  const sent: RpcResponse[] = [];
  const send = async (response: RpcResponse): Promise<void> => void sent.push(response);
  return { sent, answers: new ResponseSender(send, () => false) };
}

const running = () => ({
  reason: undefined as unknown,
  isPastDrain: false,
  isLost: false,
  notify() {},
  onAbort(listener: () => void) {
    this.notify = listener;
  },
});

describe('the responses to a request', () => {
  it('stop a synchronous source that exceeds the buffer, and end with an error', async () => {
    let produced = 0;
    function* numbers() {
      while (produced < 50_000) yield (produced += 1);
    }
    const { sent, answers: sender } = recording();
    await sender.sendAll(from(numbers()), running());
    expect(produced).toBe(10_001);
    expect(sent).toHaveLength(10_001);
    expect(sent.at(-1)).toMatchObject({ err: { status: 'error' }, isDisposed: true });
  });

  it('unsubscribe from the source when the message is aborted', async () => {
    let isSubscribed = true;
    const request = running();
    const done = recording().answers.sendAll(new Observable(() => () => void (isSubscribed = false)), request);
    Object.assign(request, { reason: new Error('closing'), isLost: true }).notify();
    await expect(done).rejects.toThrow('closing');
    expect(isSubscribed).toBe(false);
  });
});
