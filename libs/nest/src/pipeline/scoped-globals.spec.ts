import 'reflect-metadata';
import { type CallHandler, Controller, Inject, Injectable, Module, Scope } from '@nestjs/common';
import { APP_FILTER, APP_GUARD, APP_INTERCEPTOR, APP_PIPE, REQUEST } from '@nestjs/core';
import { Test, type TestingModule } from '@nestjs/testing';
import { afterEach, describe, expect, it } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { Bus, Respond, TrunklineModule, type TrunklineRequest, call, json } from '../index.js';

const Echo = call('echo', { request: json<string>(), reply: json<string>() });
let app: TestingModule;
afterEach(() => app.close());

async function start(kind: string, scope: Scope, globalScope: Scope, globalEnhancers = {}) {
  const calls: string[] = [];
  let instances = 0;
  @Injectable({ scope: globalScope })
  class Enhancer {
    constructor(
      @Inject('NAME') readonly name: string,
      @Inject(globalScope === Scope.REQUEST ? REQUEST : 'NAME') readonly request: Partial<TrunklineRequest>,
    ) {}
    record(stage: string): void {
      calls.push(`${stage} ${this.name} ${String(this.request.payload)}`);
    }
    canActivate(): boolean {
      this.record('guard');
      return true;
    }
    intercept(_: unknown, next: CallHandler) {
      this.record('interceptor');
      return next.handle();
    }
    transform(value: unknown): unknown {
      if (typeof value === 'string') this.record('pipe');
      return value;
    }
    catch(): string {
      this.record('filter');
      return 'filtered';
    }
  }
  const globals = [APP_GUARD, APP_INTERCEPTOR, APP_PIPE, APP_FILTER].map((provide) => ({
    provide,
    useClass: Enhancer,
  }));
  @Module({ providers: [...globals, { provide: 'NAME', useValue: 'auth' }] })
  class Auth {}
  class Handler {
    readonly number = ++instances;
    @Respond(Echo)
    echo(_text: string): string {
      throw new Error(`instance ${this.number} failed`);
    }
  }
  (kind === 'provider' ? Injectable({ scope }) : Controller({ scope }))(Handler);
  const imports = [Auth, TrunklineModule.forRoot({ service: 'shop', engine: memory(), globalEnhancers })];
  app = await (await Test.createTestingModule({ imports, [`${kind}s`]: [Handler] }).compile()).init();
  return { calls, instances: () => instances, request: (text: string) => app.get(Bus).request(Echo, text) };
}

const STAGES = ['guard', 'interceptor', 'pipe', 'filter'];

describe('scoped global enhancers', () => {
  it.each([
    ['provider', Scope.DEFAULT, 1],
    ['provider', Scope.REQUEST, 2],
    ['controller', Scope.DEFAULT, 2],
  ])('run with their dependencies and the current message on a %s of scope %d', async (kind, scope, count) => {
    const { calls, instances, request } = await start(kind, scope, Scope.REQUEST);
    expect([await request('a'), await request('b')]).toEqual(['filtered', 'filtered']);
    expect(calls).toEqual(['a', 'b'].flatMap((text) => STAGES.map((stage) => `${stage} auth ${text}`)));
    expect(instances()).toBe(count);
  });

  it('run with their dependencies if they are transient', async () => {
    const { calls, request } = await start('provider', Scope.DEFAULT, Scope.TRANSIENT);
    expect(await request('a')).toBe('filtered');
    expect(calls).toEqual(STAGES.map((stage) => `${stage} auth undefined`));
  });

  it('do not run if globalEnhancers turns them off', async () => {
    const { calls, request } = await start('provider', Scope.DEFAULT, Scope.REQUEST, { guards: false, pipes: false });
    expect(await request('a')).toBe('filtered');
    expect(calls).toEqual(['interceptor auth a', 'filter auth a']);
  });
});
