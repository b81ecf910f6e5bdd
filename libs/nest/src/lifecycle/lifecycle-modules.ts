import {
  Inject,
  Logger,
  Module,
  type OnApplicationBootstrap,
  type OnApplicationShutdown,
  type OnModuleDestroy,
  type OnModuleInit,
} from '@nestjs/common';
import { ModulesContainer } from '@nestjs/core';
import { AppLifecycle } from './app-lifecycle.js';

/** Its hooks run before those of all other modules at start-up, and after them at shutdown. */
@Module({ providers: [AppLifecycle], exports: [AppLifecycle] })
export class TrunklineConnectionModule implements OnModuleInit, OnApplicationShutdown {
  constructor(
    @Inject(AppLifecycle) private readonly lifecycle: AppLifecycle,
    @Inject(ModulesContainer) modules: ModulesContainer,
  ) {
    setDistance(modules, TrunklineConnectionModule, Infinity);
  }

  onModuleInit(): Promise<void> {
    return this.lifecycle.connect();
  }

  onApplicationShutdown(): Promise<void> {
    return this.lifecycle.close();
  }
}

/** Its hooks run after those of all other modules at start-up, and before them at shutdown. */
@Module({ imports: [TrunklineConnectionModule] })
export class TrunklineConsumersModule implements OnApplicationBootstrap, OnModuleDestroy {
  constructor(
    @Inject(AppLifecycle) private readonly lifecycle: AppLifecycle,
    @Inject(ModulesContainer) modules: ModulesContainer,
  ) {
    setDistance(modules, TrunklineConsumersModule, -Infinity);
  }

  onApplicationBootstrap(): Promise<void> {
    return this.lifecycle.startConsuming();
  }

  onModuleDestroy(): Promise<void> {
    return this.lifecycle.stopConsuming();
  }
}

/**
 * Nest runs start-up hooks one module at a time, by descending distance from the root module, and shutdown hooks in
 * reverse. It computes the distances before it instantiates anything, and sorts by them when the first hook is due.
 */
function setDistance(modules: ModulesContainer, type: object, distance: number): void {
  const host = [...modules.values()].find(({ metatype }) => metatype === type);
  if (typeof host?.distance === 'number' && Reflect.set(host, 'distance', distance)) return;
  new Logger('Trunkline').warn(
    'Cannot order lifecycle hooks in this version of Nest; handlers may run while other modules start or stop',
  );
}
