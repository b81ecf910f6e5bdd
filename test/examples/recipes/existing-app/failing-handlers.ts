import { setTimeout } from 'node:timers/promises';
import { Injectable } from '@nestjs/common';
import * as Sentry from '@sentry/nestjs';
import { PinoLogger } from 'nestjs-pino';
import { type Message, Reject, Respond, RetryLater, Subscribe, Work } from 'trunkline';
import { FailingCall, FailingEvent, FailingJob, Failure, retry } from './contracts.js';

const timeoutMs = 200;

@Injectable()
export class FailingHandlers {
  constructor(private readonly logger: PinoLogger) {}

  @Subscribe(FailingEvent, { timeoutMs, retry })
  async event(failure: Failure, message: Message): Promise<void> {
    await this.fail(failure, message);
  }

  @Work(FailingJob, { timeoutMs })
  async job(failure: Failure, message: Message): Promise<void> {
    await this.fail(failure, message);
  }

  @Respond(FailingCall, { timeoutMs })
  call(failure: Failure, message: Message): Promise<null> {
    return this.fail(failure, message);
  }

  private async fail({ customer, mode }: Failure, { attempt }: Message): Promise<null> {
    Sentry.addBreadcrumb({ category: 'handler', message: customer });
    this.logger.assign({ customer });
    if (mode === 'throw') throw new Error('out of stock');
    if (mode === 'reject') throw new Reject('no such product');
    if (mode === 'postpone' && attempt === 1) throw new RetryLater(10);
    if (mode === 'timeout') await setTimeout(timeoutMs + 2_500); // Long enough to be logged as hung.
    return null;
  }
}
