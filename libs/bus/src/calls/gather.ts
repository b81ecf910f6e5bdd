import type { Timer } from '@trunkline/kernel';
import type { BusContext } from '../core/context.js';
import { type Call, isBroadcastCall } from '../core/contracts/contract.js';
import { type DecoderSettings, decodePayload } from '../core/contracts/decoding.js';
import type { Delivery } from '../core/engine.js';
import { RemoteError, TrunklineError, abortedError } from '../core/errors/error.js';
import { HEADER } from '../core/messages/headers.js';
import { headerText } from '../core/messages/message.js';
import type { GatherOptions, Gathered } from '../core/options/send-options.js';
import type { CallDeadline } from './call-deadline.js';
import { remoteError } from './frames.js';
import type { Requests } from './requests.js';

/**
 * Sends a request to all responders of a call, and collects replies until there are `options.replies` of them or the
 * timeout passes. Rejects if the request cannot be sent in that time, a reply is invalid, or the signal is aborted.
 * A reply that is still being decoded at the timeout becomes a failure, unless no response is complete: then it rejects.
 */
export async function gather<Req, Rep, ReqIn, RepIn>(
  deps: DecoderSettings & Pick<BusContext, 'clock'>,
  requests: Requests,
  call: Call<Req, Rep, ReqIn, RepIn>,
  value: ReqIn,
  options: GatherOptions,
  deadline: CallDeadline,
): Promise<Gathered<Rep>> {
  if (!isBroadcastCall(call)) {
    throw new TrunklineError('MISUSE', `${call.name}: gather needs a call defined with broadcast: true`);
  }
  const { replies: wanted = Infinity, signal } = options;
  if (signal?.aborted === true) throw abortedError(call.name, signal);
  const replies: Rep[] = [];
  const failures: RemoteError[] = [];
  const decoding: Promise<void>[] = [];
  const collect = async (frame: Delivery): Promise<void> => {
    if (headerText(frame.headers, HEADER.frame) === 'error') failures.push(remoteError(call.name, frame));
    else replies.push(await decodePayload(call.reply, frame, deps));
  };
  let error: TrunklineError | undefined;
  const { promise: ended, resolve: end } = Promise.withResolvers<void>();
  const fail = (reason: unknown): void => {
    error ??= TrunklineError.from(reason, 'DECODE_FAILED');
    end();
  };
  const receive = (frame: Delivery): void => {
    if (decoding.length >= wanted) return; // More replies can arrive in the same tick.
    decoding.push(collect(frame).catch(fail));
    if (decoding.length >= wanted) end();
  };
  const onAbort = (): void => fail(abortedError(call.name, signal));
  let isSent = false;
  let timer: Timer | undefined;
  signal?.addEventListener('abort', onAbort, { once: true });
  let stop: (() => void) | undefined;
  try {
    const request = requests.broadcast(call, value, options, deadline, { receive, fail });
    stop = request.stop;
    if (deadline.connecting !== undefined) await Promise.race([ended, request.sent, deadline.connecting]);
    // An empty result means that no responder has replied, so an unsent request must not give one.
    timer = deps.clock.after(deadline.remainingMs, () =>
      isSent || decoding.length > 0 ? end() : fail(deadline.notSentError()),
    );
    await Promise.race([ended, request.sent.then(() => ((isSent = true), ended))]);
    stop();
    if (error === undefined) {
      await Promise.resolve(deadline.decoding(Promise.all(decoding))).catch((reason: unknown) => {
        if (replies.length + failures.length === 0) fail(reason);
      });
    }
  } finally {
    stop?.();
    timer?.cancel();
    signal?.removeEventListener('abort', onAbort);
  }
  if (error !== undefined) throw error;
  const undecoded = Array.from({ length: decoding.length - replies.length - failures.length }, () => {
    const text = `its reply could not be decoded within the timeout of ${deadline.timeoutMs} ms`;
    return new RemoteError(call.name, { code: 'TIMED_OUT', text }, 'failed with');
  });
  // The copies do not change when a late reply has been decoded.
  return { replies: [...replies], failures: [...failures, ...undecoded] };
}
