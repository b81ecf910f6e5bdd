import { AnsweredStream } from './answered-stream.js';
import { AnsweredUpload } from './answered-upload.js';
import { channelsOf } from './channels.js';
import { groupName } from './consuming.js';
import type { Contract, StreamCall, UploadCall } from './contract.js';
import type { Control } from './control.js';
import type { Delivery } from './engine.js';
import type { Inbox } from './inbox.js';
import { Lane } from './lane.js';
import type { RespondOptions, StreamHandler, UploadHandler } from './options.js';
import { type Handle, type Handler, composed } from './pipeline.js';
import { type Asked, RESPONDERS, admit, watch } from './responder.js';
import type { Sender } from './sender.js';
import type { Slots } from './slots.js';

/** What the streams of one bus share. */
export interface StreamParts {
  readonly sender: Sender;
  readonly control: Control;
  readonly inbox: Inbox;
  /** Streams and uploads that this process answers. */
  readonly slots: Slots;
}

/** Answers a request to its end. `opened` is told when the first frame is written. */
type Answer = (lane: Lane, handle: Handle, asked: Asked, opened: () => void) => Promise<void>;

/** Answers calls with a stream. */
export function streamLane<Req, Item, ReqIn, ItemIn>(
  parts: StreamParts,
  call: StreamCall<Req, Item, ReqIn, ItemIn>,
  handler: StreamHandler<Req, ItemIn>,
  options: RespondOptions,
): Lane {
  const { sender, inbox } = parts;
  const answer: Answer = (lane, handle, asked, opened) =>
    new AnsweredStream(sender, inbox, call, handle, asked, opened, lane).run();
  return new StreamResponder(parts, call, 'respondStream', handler, options, answer).lane;
}

/** Answers calls with an upload. */
export function uploadLane<Req, Part, Rep, ReqIn, PartIn, RepIn>(
  parts: StreamParts,
  call: UploadCall<Req, Part, Rep, ReqIn, PartIn, RepIn>,
  handler: UploadHandler<Req, Part, RepIn>,
  options: RespondOptions,
): Lane {
  const { sender, inbox } = parts;
  const answer: Answer = (lane, handle, asked, opened) =>
    new AnsweredUpload(sender, inbox, call, handle, asked, opened, lane).run();
  return new StreamResponder(parts, call, 'respondUpload', handler, options, answer).lane;
}

/**
 * The responder's side of calls with a stream, in either direction. A request is acknowledged once the first frame is
 * written: nobody else could go on in the middle, so a stream whose responder dies is an error to its caller.
 */
class StreamResponder {
  readonly lane: Lane;
  readonly #handle: Handle;
  readonly #running = new Set<Promise<void>>();

  constructor(
    readonly parts: StreamParts,
    readonly call: Contract,
    kind: 'respondStream' | 'respondUpload',
    handler: Handler,
    options: RespondOptions,
    readonly answer: Answer,
  ) {
    const { sender, inbox } = parts;
    const interceptors = [...sender.parts.interceptors, ...(options.interceptors ?? [])];
    const group = groupName(call, RESPONDERS);
    this.#handle = composed({ kind, channel: call.name, group }, interceptors, handler);
    this.lane = new Lane(
      sender.parts,
      {
        name: `${kind} ${call.name}`,
        channel: call.name,
        mode: { kind: 'group', group },
        order: 'none',
        concurrency: options.concurrency ?? sender.parts.limits.concurrency,
        from: 'earliest',
        channels: channelsOf(call),
        control: [call.name],
        prepare: () => inbox.open(),
      },
      (delivery) => this.#deliver(delivery),
      () => this.#settle(),
    );
  }

  async #deliver(delivery: Delivery): Promise<void> {
    const { sender, control, slots } = this.parts;
    const asked = admit(sender, control, this.lane, this.call.name, delivery);
    if (asked === undefined) return;
    const watching = watch(sender, control, this.lane, asked);
    const free = await slots.take(asked.message.signal);
    if (free === undefined) {
      watching.end();
      this.lane.counters.expired += 1;
      return;
    }
    await new Promise<void>((resolve, reject) => {
      const opened = (): void => {
        watching.ignoreDeadline();
        resolve();
      };
      const running = this.#run(asked, opened)
        .then(resolve, reject)
        .finally(() => {
          free();
          watching.end();
          this.#running.delete(running);
        });
      this.#running.add(running);
    });
  }

  async #run(asked: Asked, opened: () => void): Promise<void> {
    await this.answer(this.lane, this.#handle, asked, opened);
    if (asked.message.aborted === undefined) this.lane.counters.handled += 1;
    else this.lane.counters.expired += 1;
  }

  /** Ends when every open stream has; those that are aborted end at once. */
  async #settle(): Promise<void> {
    await Promise.all(this.#running);
  }
}
