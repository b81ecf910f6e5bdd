import {
  type Call,
  type Contract,
  type StreamCall,
  type UploadCall,
  checkedTimeout,
} from '../core/contracts/contract.js';
import type { Items } from '../core/iterators.js';
import type { GatherOptions, Gathered, RequestOptions, StreamOptions } from '../core/options/send-options.js';
import { checkContract } from '../core/options/input-types.js';
import { checkRequestOptions } from '../pipeline/send/send-checks.js';
import { deferStreamErrors } from './streams/sources.js';
import type { StreamCallerDependencies } from './streams/stream-reader.js';
import { Streams } from './streams/streams.js';
import { CallDeadline } from './call-deadline.js';
import { gather } from './gather.js';
import { Requests } from './requests.js';

/** Starts every kind of call: sets its deadline and its wait for the connection, and passes it on. */
export class Caller {
  readonly requests: Requests;
  readonly streams: Streams;

  constructor(
    private readonly deps: StreamCallerDependencies,
    private readonly beforeSend: (call: Contract, deadline: CallDeadline) => Promise<void> | undefined,
  ) {
    this.requests = new Requests(deps, (call, frame, options) => this.streams.adopt(call, frame, options));
    this.streams = new Streams(deps);
  }

  /** This method is not `async`, which would keep the caller's object until the reply arrives. */
  request<Req, Rep, ReqIn, RepIn>(
    call: Call<Req, Rep, ReqIn, RepIn>,
    value: ReqIn,
    options: RequestOptions,
  ): Promise<Rep> {
    try {
      const deadline = this.#deadline('request', call, options);
      return this.requests.request(call, value, options, deadline.sendAfter(this.beforeSend(call, deadline)));
    } catch (reason) {
      return Promise.reject(reason);
    }
  }

  async gather<Req, Rep, ReqIn, RepIn>(
    call: Call<Req, Rep, ReqIn, RepIn>,
    value: ReqIn,
    options: GatherOptions,
  ): Promise<Gathered<Rep>> {
    const deadline = this.#deadline('gather', call, options);
    deadline.sendAfter(this.beforeSend(call, deadline));
    return await gather(this.deps, this.requests, call, value, options, deadline);
  }

  requestStream<Req, Item, ReqIn, ItemIn>(
    call: StreamCall<Req, Item, ReqIn, ItemIn>,
    value: ReqIn,
    options: StreamOptions,
  ): AsyncIterableIterator<Item> {
    const deadline = this.#deadline('requestStream', call, options);
    this.deps.routes.records.check(call);
    return this.streams.read(call, value, options, deadline.sendAfter(this.beforeSend(call, deadline)));
  }

  async upload<Req, Part, Rep, ReqIn, PartIn, RepIn>(
    call: UploadCall<Req, Part, Rep, ReqIn, PartIn, RepIn>,
    value: ReqIn,
    parts: Items<PartIn>,
    options: RequestOptions,
  ): Promise<Rep> {
    deferStreamErrors(parts);
    const deadline = this.#deadline('upload', call, options);
    this.deps.routes.records.check(call);
    deadline.sendAfter(this.beforeSend(call, deadline));
    return await this.streams.upload(call, value, parts, options, deadline);
  }

  #deadline(
    method: string,
    call: Pick<Call<never, never>, 'name' | 'timeoutMs'>,
    options: RequestOptions,
  ): CallDeadline {
    checkContract(call);
    checkRequestOptions(call.name, options);
    const timeoutMs = checkedTimeout(`${method} ${call.name}`, options.timeoutMs ?? call.timeoutMs);
    return new CallDeadline(this.deps.clock, call.name, timeoutMs, options.signal);
  }
}
