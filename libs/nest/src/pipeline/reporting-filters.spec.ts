import 'reflect-metadata';
import { afterEach, describe, expect, it } from '@jest/globals';
import { Injectable, Scope } from '@nestjs/common';
import { APP_FILTER } from '@nestjs/core';
import { RpcException } from '@nestjs/microservices';
import { Test, type TestingModule } from '@nestjs/testing';
import { memory } from '@trunkline/engine-memory';
import { until } from '@trunkline/test-support';
import { of, throwError } from 'rxjs';
import { Bus, Respond, Subscribe, TrunklineModule, Work, call, fixed, json, queue, topic } from '../index.js';

const retry = { attempts: 2, backoff: fixed(1) };
const [Shipped, Labels] = [topic('shipped', json()), queue('labels', json())];
const Track = call('track', { request: json(), reply: json() });
const Scans = call.stream('scans', { request: json(), item: json() });
const body = { statusCode: 404, message: 'no such parcel' };

let app: TestingModule;
afterEach(() => app.close());

describe.each([Scope.DEFAULT, Scope.REQUEST])('a global filter, for a handler in scope %i,', (scope) => {
  async function start(filter: (error: RpcException) => unknown): Promise<Bus> {
    const fail = (): never => {
      throw new RpcException(body);
    };
    @Injectable({ scope })
    class Parcels {
      @Subscribe(Shipped, { retry }) shipped() {
        return fail();
      }
      @Work(Labels, { retry }) label() {
        return fail();
      }
      @Respond(Track) track() {
        return fail();
      }
      @Respond(Scans) scans() {
        return fail();
      }
    }
    app = await Test.createTestingModule({
      imports: [TrunklineModule.forRoot({ service: 'parcels', engine: memory(), globalEnhancers: true })],
      providers: [Parcels, { provide: APP_FILTER, useValue: { catch: filter } }],
    }).compile();
    return (await app.init()).get(Bus);
  }

  it.each<[string, (error: RpcException) => unknown]>([
    ['returns the exception', (error) => error],
    ['resolves with another error', async () => new Error('masked')],
    ['emits the exception as a value', (error) => of(error)],
    ['rethrows the content of an RpcException', (error) => throwError(() => error.getError())],
    ['throws a response of its own', () => throwError(() => ({ ...body }))],
  ])('leaves every pattern failed if it %s', async (_name, filter) => {
    const bus = await start(filter);
    const failure = { remote: { status: 404, text: body.message, body } };
    await expect(bus.request(Track, {})).rejects.toMatchObject(failure);
    await expect(bus.requestStream(Scans, {}).next()).rejects.toMatchObject(failure);
    await Promise.all([bus.publish(Shipped, {}), bus.enqueue(Labels, {})]);
    const lanes = () => bus.health().lanes.filter(({ name }) => !name.startsWith('respond'));
    await until('both have ended', () => lanes().every(({ handled, deadLettered }) => handled + deadLettered > 0));
    const outcome = { handled: 0, retried: 1, deadLettered: 1 };
    expect(lanes()).toMatchObject([outcome, outcome]);
  });
});
