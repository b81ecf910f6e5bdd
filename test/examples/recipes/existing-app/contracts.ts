import { IsIn, IsString } from 'class-validator';
import { call, dto, fixed, json, queue, topic } from 'trunkline';

/** It has no validation decorators, so the global pipe would remove its fields. */
export class Order {
  customer!: string;
  product!: string;
}

export class Failure {
  @IsString()
  customer!: string;

  @IsIn(['throw', 'reject', 'timeout', 'postpone'])
  mode!: string;
}

const order = json<Order>();
const timeoutMs = 120_000;

export const Placed = topic('placed', order);
export const Committed = topic('committed', order);
export const Ship = queue('ship', order, { tracked: true });
export const Notify = queue('notify', order);
export const Index = queue('index', order);
export const Renew = queue('renew', json<null>());
export const Quote = call('quote', { request: order, reply: json<string>(), timeoutMs });
export const Track = call.stream('track', { request: order, item: json<string>(), timeoutMs });
export const Attach = call.upload('attach', { request: order, part: json<string>(), reply: json<string>(), timeoutMs });

export const retry = { attempts: 2, backoff: fixed(10) };
export const FailingEvent = topic('failing-event', dto(Failure));
export const FailingJob = queue('failing-job', dto(Failure), { retry });
export const FailingCall = call('failing-call', { request: dto(Failure), reply: json<null>(), timeoutMs });
