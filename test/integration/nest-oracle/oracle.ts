// Runs one method as a route, a call and a job, and compares the outcomes. It needs no test runner, so that
// test/package can run it on other versions of Nest.
import 'reflect-metadata';
import assert from 'node:assert/strict';
import { types } from 'node:util';
import { Body, Controller, type DynamicModule, Post, Req } from '@nestjs/common';
import { ContextIdFactory, ExternalContextCreator, LazyModuleLoader, NestFactory } from '@nestjs/core';
import { Payload as NestPayload } from '@nestjs/microservices';
import { ExpressAdapter } from '@nestjs/platform-express';
import { Bus, Ctx, Payload, RemoteError, Respond, TrunklineModule, Work, call, fixed, json, queue } from 'trunkline';
import { memory } from 'trunkline/memory';
import { CACHING } from './caching.js';
import { CONFIG } from './config.js';
import { ENHANCERS } from './enhancers.js';
import { INJECTION } from './injection.js';
import { MODULES } from './modules.js';
import { PARAMETERS } from './parameters.js';
import { type Decorators, FAILED, type Kind, REJECTED, type Recipe } from './recipe.js';

export const RECIPES = [...PARAMETERS, ...ENHANCERS, ...CACHING, ...INJECTION, ...MODULES, ...CONFIG];

export interface Setup {
  readonly instrument?: { instanceDecorator(instance: unknown): unknown };
  readonly imports?: readonly DynamicModule[];
}

const Call = call('call', { request: json(), reply: json() });
const Job = queue('job', json(), { tracked: true, result: json(), retry: { attempts: 2, backoff: fixed(1) } });
const headers = { tenant: 'acme' };
const ofHandlers = { Input: Payload, NestInput: NestPayload, Context: Ctx };
const KINDS: readonly Decorators[] = [
  { kind: 'route', Handle: Post(), Input: Body, NestInput: Body, Context: Req },
  { kind: 'call', Handle: Respond(Call) as MethodDecorator, ...ofHandlers },
  { kind: 'job', Handle: Work(Job) as MethodDecorator, ...ofHandlers },
];

export function recipesFor(major: number): Recipe[] {
  return RECIPES.filter(({ since = 0 }) => since <= major);
}

/** Rejects if an outcome or a warning is not as the recipe states. */
export async function check(recipe: Recipe, { instrument, imports = [] }: Setup): Promise<void> {
  const { inputs = [{}], outcomes, difference, globalEnhancers } = { globalEnhancers: true, ...recipe };
  const warnings: string[] = [];
  const logger = { log() {}, error() {}, warn: (text: string) => warnings.push(text) };
  const silent = { debug() {}, info() {}, warn() {}, error() {} }; // The bus logs each failed run.
  const options = { service: 'shop', engine: memory(), globalEnhancers, logger: silent };
  const root = recipe.root?.(options) ?? TrunklineModule.forRoot(options);
  const features = KINDS.map((each) => moduleOf(recipe, each));
  const lazy = recipe.isLazy ? features.splice(1).map(withoutControllers) : [];
  const module = { module: class App {}, imports: [root, ...imports, ...features] };
  const app = await NestFactory.create(module, new ExpressAdapter(), {
    logger,
    abortOnError: false,
    ...recipe.appOptions,
    ...(instrument && { instrument }),
  });
  try {
    const contexts = app.get(ExternalContextCreator);
    assert.equal(types.isProxy(contexts), instrument !== undefined);
    recipe.configure?.(app);
    if (recipe.startError !== undefined) return await assert.rejects(app.init(), recipe.startError);
    await app.listen(0, '127.0.0.1');
    for (const feature of [...lazy, ...lazy]) await app.get(LazyModuleLoader).load(() => feature);
    const seen: Record<Kind, unknown[]> = { route: [], call: [], job: [] };
    for (const input of inputs) {
      seen.route.push(await viaRoute(await app.getUrl(), input));
      seen.call.push(await viaCall(app.get(Bus), input));
      seen.job.push(await viaJob(app.get(Bus), input));
    }
    const expected = { route: outcomes, call: difference?.call ?? outcomes, job: difference?.job ?? outcomes };
    assert.deepEqual(JSON.parse(JSON.stringify(seen)), expected);
    checkWarnings(warnings, recipe.warnings ?? []);
  } finally {
    ContextIdFactory.apply(undefined as never);
    await app.close();
  }
}

function moduleOf(recipe: Recipe, decorators: Decorators): DynamicModule {
  const defined = recipe.define(decorators);
  const metadata = typeof defined === 'function' ? { controllers: [defined] } : defined;
  for (const type of metadata.controllers ?? []) Controller()(type);
  return { module: class Feature {}, ...metadata };
}

function withoutControllers({ controllers = [], providers = [], ...rest }: DynamicModule): DynamicModule {
  return { ...rest, providers: [...providers, ...controllers] };
}

function checkWarnings(logged: readonly string[], patterns: readonly RegExp[]): void {
  // Nest 10 warns if hashing a module takes 10 ms, as it does on a busy machine.
  const warnings = logged.filter((text) => !text.includes('ms to serialize'));
  const isEachLogged = patterns.every((pattern) => warnings.some((text) => pattern.test(text)));
  assert.ok(
    isEachLogged && warnings.length === patterns.length,
    `expected the warnings [${patterns.join(', ')}], got [${warnings.join('\n')}]`,
  );
}

async function viaRoute(url: string, input: unknown): Promise<unknown> {
  const all = { ...headers, 'content-type': 'application/json', connection: 'close' };
  const response = await fetch(url, { method: 'POST', headers: all, body: JSON.stringify(input) });
  const text = await response.text();
  return response.ok ? JSON.parse(text || 'null') : failureOf(response.status);
}

function viaCall(bus: Bus, input: unknown): Promise<unknown> {
  return bus.request(Call, input, { headers }).catch((error: unknown) => {
    if (!(error instanceof RemoteError)) throw error;
    return failureOf(error.remote.status);
  });
}

async function viaJob(bus: Bus, input: unknown): Promise<unknown> {
  const job = bus.job(Job, (await bus.enqueue(Job, input, { headers })).id);
  return job.result().catch(async () => {
    const status = await job.status();
    assert.equal(status?.state, 'failed');
    return status.attempt === 1 ? REJECTED : FAILED;
  });
}

function failureOf(status = 500): string {
  return status < 500 ? REJECTED : FAILED;
}
