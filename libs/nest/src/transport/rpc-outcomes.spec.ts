import 'reflect-metadata';
import type { ArgumentsHost } from '@nestjs/common';
import { BaseRpcExceptionFilter, KafkaRetriableException, RpcException } from '@nestjs/microservices';
import { afterAll, describe, expect, it } from '@jest/globals';
import { Reject, RetryLater } from '@trunkline/bus';
import { lastValueFrom, throwError } from 'rxjs';
import { preserveRpcOutcomes } from './rpc-outcomes.js';
import { TrunklineContext } from './trunkline-context.js';

// The default filter of recent Nest versions, whichever version is installed.
const original = Reflect.get(BaseRpcExceptionFilter.prototype, 'catch');
BaseRpcExceptionFilter.prototype.catch = () => throwError(() => 'Internal server error');
afterAll(() => void (BaseRpcExceptionFilter.prototype.catch = original));
preserveRpcOutcomes();

const trunkline: unknown = Object.create(TrunklineContext.prototype);

function filtered(error: Error, context: unknown): Promise<unknown> {
  const host = { getArgByIndex: (index: number) => ['data', context][index] } as ArgumentsHost;
  return lastValueFrom(new BaseRpcExceptionFilter().catch(new RpcException(error), host));
}

describe('an error inside an RpcException', () => {
  it.each([new Reject('invalid'), new RetryLater(10), new KafkaRetriableException('again')])(
    'reaches the bus if it is %s',
    async (outcome) => {
      await expect(filtered(outcome, trunkline)).rejects.toBe(outcome);
    },
  );

  it('is left to Nest if it is any other error, or comes from another transport', async () => {
    await expect(filtered(new Error('secret'), trunkline)).rejects.toBe('Internal server error');
    await expect(filtered(new Reject('invalid'), {})).rejects.toBe('Internal server error');
  });
});
