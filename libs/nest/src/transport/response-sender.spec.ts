import { describe, expect, it } from '@jest/globals';
import { Observable, from } from 'rxjs';
import { type RpcResponse, ResponseSender } from './response-sender.js';

function recording() {
  const sent: RpcResponse[] = [];
  const send = async (response: RpcResponse): Promise<void> => void sent.push(response);
  return { sent, answers: new ResponseSender(send, () => false) };
}

describe('the responses to a request', () => {
  it('stop a synchronous source that exceeds the buffer, and end with an error', async () => {
    let produced = 0;
    function* numbers() {
      while (produced < 50_000) yield (produced += 1);
    }
    const { sent, answers: sender } = recording();
    await sender.sendAll(from(numbers()), new AbortController().signal);
    expect(produced).toBe(10_001);
    expect(sent).toHaveLength(10_001);
    expect(sent.at(-1)).toMatchObject({ err: { status: 'error' }, isDisposed: true });
  });

  it('unsubscribe from the source when the message is aborted', async () => {
    let isSubscribed = true;
    const controller = new AbortController();
    const done = recording().answers.sendAll(
      new Observable(() => () => void (isSubscribed = false)),
      controller.signal,
    );
    controller.abort(new Error('closing'));
    await expect(done).rejects.toThrow('closing');
    expect(isSubscribed).toBe(false);
  });
});
