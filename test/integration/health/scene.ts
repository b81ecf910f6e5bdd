import 'reflect-metadata';
import { Injectable, type Type } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { silentLogger } from '@trunkline/kernel';
import {
  Bus,
  type HealthOptions,
  TrunklineHealthIndicator,
  TrunklineModule,
  type TrunklineModuleOptions,
} from '@trunkline/nest';
import { until } from '@trunkline/test-support';
import type { Server, ServerKind } from './servers.js';

export const WAIT_MS = 60_000;

export type Role = 'only sends' | 'only handles' | 'sends and handles';
export const ALL_ROLES: readonly Role[] = ['only sends', 'only handles', 'sends and handles'];
export const SENDING: readonly Role[] = ['only sends', 'sends and handles'];
export const HANDLING: readonly Role[] = ['only handles', 'sends and handles'];

export interface Course {
  /** What the message of `check()` must contain. */
  readonly cause: string | RegExp;
  /** Absent if the instance starts in the situation. */
  readonly begin?: () => unknown;
  readonly end: () => unknown;
  readonly checkOptions?: HealthOptions;
}

/** A situation that the manual calls `down`. */
export interface Situation {
  readonly name: string;
  readonly on: readonly ServerKind[];
  readonly roles: readonly Role[];
  /** Gives each case its own server. The settings apply to a broker. */
  readonly ownServer?: Record<string, string>;
  /** Must call `scene.start`. */
  readonly arrange: (scene: Scene) => Promise<Course>;
}

type Options = Partial<TrunklineModuleOptions>;

/** A provider with one decorated method. */
export function handler(decorators: unknown, method: (...args: never[]) => unknown = () => {}): Type {
  @Injectable()
  class Handler {
    run(...args: never[]) {
      return method(...args);
    }
  }
  const descriptor = Object.getOwnPropertyDescriptor(Handler.prototype, 'run')!;
  for (const decorate of [decorators].flat()) (decorate as MethodDecorator)(Handler.prototype, 'run', descriptor);
  return Handler;
}

export function waitFor<T>(what: string, condition: () => T | Promise<T>) {
  return until(what, condition, WAIT_MS);
}

/** The instance whose health one case checks, and the other instances around it. */
export class Scene {
  static #count = 0;
  /** Separates the cases that share a server. */
  readonly prefix = `case${Scene.#count++}.`;
  bus!: Bus;
  /** The instance itself, unless it only handles. */
  sender!: Bus;
  #indicator!: TrunklineHealthIndicator;
  readonly #cleanups: (() => unknown)[] = [];
  readonly #gates: (() => void)[] = [];

  constructor(
    readonly server: Server,
    readonly role: Role,
  ) {}

  readonly defer = (cleanup: () => unknown): void => void this.#cleanups.push(cleanup);

  /** Starts the instance. It gets the handlers unless it only sends. `options` is also called for a separate sender. */
  async start(handlers: readonly Type[], options: () => Options = () => ({})): Promise<void> {
    const app = await this.#startApp(this.role === 'only sends' ? [] : handlers, options());
    this.#indicator = app.get(TrunklineHealthIndicator);
    this.bus = app.get(Bus);
    this.sender = this.role === 'only handles' ? await this.peer([], { ...options(), service: 'api' }) : this.bus;
  }

  /** Starts another instance. */
  async peer(handlers: readonly Type[], options: Options = {}): Promise<Bus> {
    return (await this.#startApp(handlers, options)).get(Bus);
  }

  /** A promise for a handler to hang on. It resolves at the end of the case at the latest. */
  gate() {
    let open!: () => void;
    const opened = new Promise<void>((resolve) => (open = resolve));
    this.#gates.push(open);
    return { open, opened };
  }

  async check(options?: HealthOptions) {
    const { status, message } = (await this.#indicator.check('bus', options))['bus']!;
    return { status, message };
  }

  async readiness() {
    return (await this.#indicator.checkReadiness('bus'))['bus']!.status;
  }

  async close(): Promise<void> {
    for (const open of this.#gates) open();
    for (const cleanup of this.#cleanups.toReversed()) await cleanup();
  }

  async #startApp(providers: readonly Type[], options: Options) {
    const { clock } = this.server;
    const module = TrunklineModule.forRoot({
      service: 'shop',
      engine: options.engine ?? this.server.engine(),
      channelNames: { prefix: this.prefix },
      logger: silentLogger,
      metrics: false,
      ...(clock && { clock }),
      ...options,
    });
    const app = await Test.createTestingModule({ imports: [module], providers: [...providers] }).compile();
    this.defer(() => app.close());
    return await app.init();
  }
}
