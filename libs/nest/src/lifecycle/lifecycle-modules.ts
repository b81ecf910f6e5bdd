import {
  Inject,
  Injectable,
  Logger,
  Module,
  type OnApplicationBootstrap,
  type OnApplicationShutdown,
  type OnModuleDestroy,
  type OnModuleInit,
} from '@nestjs/common';
import { ModulesContainer } from '@nestjs/core';
import { AppLifecycle } from './app-lifecycle.js';

/**
 * The two modules below enclose all others. Nest 10 shuts modules down in start-up order, and later versions in reverse.
 * So the module that is destroyed first stops the handlers, and the other one closes the buses.
 */
@Injectable()
class ShutdownOrder {
  #first: object | undefined;

  constructor(@Inject(AppLifecycle) private readonly lifecycle: AppLifecycle) {}

  async stopIfFirst(module: object): Promise<void> {
    this.#first ??= module;
    if (module === this.#first) await this.lifecycle.stopConsuming();
  }

  async closeIfLast(module: object): Promise<void> {
    if (module !== this.#first) await this.lifecycle.close();
  }
}

abstract class ShutdownHooks implements OnModuleDestroy, OnApplicationShutdown {
  constructor(private readonly order: ShutdownOrder) {}

  onModuleDestroy(): Promise<void> {
    return this.order.stopIfFirst(this);
  }

  onApplicationShutdown(): Promise<void> {
    return this.order.closeIfLast(this);
  }
}

/** Its start-up hooks run before those of all other modules. */
@Module({ providers: [AppLifecycle, ShutdownOrder], exports: [AppLifecycle, ShutdownOrder] })
export class TrunklineConnectionModule extends ShutdownHooks implements OnModuleInit {
  constructor(
    @Inject(AppLifecycle) private readonly lifecycle: AppLifecycle,
    @Inject(ModulesContainer) modules: ModulesContainer,
    @Inject(ShutdownOrder) order: ShutdownOrder,
  ) {
    super(order);
    setDistance(modules, TrunklineConnectionModule, Infinity);
  }

  onModuleInit(): Promise<void> {
    return this.lifecycle.connect();
  }
}

/** Its start-up hooks run after those of all other modules. */
@Module({ imports: [TrunklineConnectionModule] })
export class TrunklineConsumersModule extends ShutdownHooks implements OnApplicationBootstrap {
  constructor(
    @Inject(AppLifecycle) private readonly lifecycle: AppLifecycle,
    @Inject(ModulesContainer) modules: ModulesContainer,
    @Inject(ShutdownOrder) order: ShutdownOrder,
  ) {
    super(order);
    setDistance(modules, TrunklineConsumersModule, -Infinity);
  }

  onApplicationBootstrap(): Promise<void> {
    return this.lifecycle.startConsuming();
  }
}

/**
 * Nest runs start-up hooks one module at a time, by descending distance from the root module. It computes the
 * distances before it instantiates anything, and sorts by them when the first hook is due.
 */
function setDistance(modules: ModulesContainer, type: object, distance: number): void {
  const host = [...modules.values()].find(({ metatype }) => metatype === type);
  // Nest 12.8 sorts modules by `hooksPriority` before `distance`, and assigns that property just before it sorts. The
  // empty setter discards that assignment.
  if (host !== undefined && 'hooksPriority' in host)
    Reflect.defineProperty(host, 'hooksPriority', { configurable: true, get: () => distance, set: () => {} });
  if (typeof host?.distance === 'number' && Reflect.set(host, 'distance', distance)) return;
  new Logger('Trunkline').warn(
    'Cannot order lifecycle hooks in this version of Nest; handlers may run while other modules start or stop',
  );
}
