import type { AcceptedRequest, CancellationWatch } from '../accepted-request.js';
import type { ReplyStreamer } from '../responder.js';
import { type StreamedReply, streamOfReplies } from '../streamed-reply.js';
import type { HandlerConsumer } from '../../pipeline/consume/handler-consumer.js';
import type { Call } from '../../core/contracts/contract.js';
import { closeIterator } from '../../core/iterators.js';
import type { Semaphore } from './semaphore.js';
import { type OnFirstFrame, StreamResponse, type StreamResponseDependencies } from './stream-response.js';

/** Sends the streamed replies of a call's responder. */
export class ReplyStreams implements ReplyStreamer {
  readonly #running = new Set<Promise<void>>();

  constructor(
    private readonly deps: StreamResponseDependencies & { readonly streamSlots: Semaphore },
    private readonly call: Call<unknown, unknown, never, never>,
  ) {}

  open(
    consumer: HandlerConsumer,
    request: AcceptedRequest,
    watching: CancellationWatch,
    reply: StreamedReply,
  ): Promise<undefined> {
    return new Promise((resolve, reject) => {
      const onOpened = (): void => {
        watching.ignoreDeadline();
        resolve(undefined);
      };
      const running = this.#run(consumer, request, reply, (_frame, sent) => void sent.then(onOpened, () => {}))
        .then(onOpened, reject)
        .finally(() => {
          closeIterator(reply.items);
          watching.end();
          this.#running.delete(running);
        });
      this.#running.add(running);
    });
  }

  async settled(): Promise<void> {
    await Promise.all(this.#running);
  }

  async #run(
    consumer: HandlerConsumer,
    request: AcceptedRequest,
    { items }: StreamedReply,
    onFirstFrame: OnFirstFrame,
  ): Promise<void> {
    const { deps, call } = this;
    const { message } = request;
    const release = await deps.streamSlots.acquire(message.unreadSignal);
    try {
      await deps.inbox.open();
      // Without a slot the request has been aborted, which the response reports to its caller.
      await new StreamResponse(deps, streamOfReplies(call), () => items, request, onFirstFrame, consumer).run();
    } finally {
      release?.();
    }
    consumer.report.counters[message.aborted === undefined ? 'handled' : 'expired'] += 1;
  }
}
