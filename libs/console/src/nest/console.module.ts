import { type DynamicModule, Inject, Module, type NestModule } from '@nestjs/common';
import { ApplicationConfig, HttpAdapterHost, ModuleRef } from '@nestjs/core';
import { TrunklineError } from '@trunkline/bus';
import { type ConsoleController, createController } from './controller.js';
import { MountedConsole } from './mounted-console.js';
import {
  type ASYNC_OPTIONS_TYPE,
  CONSOLE_OPTIONS,
  ConfigurableModuleClass,
  type OPTIONS_TYPE,
  type TrunklineConsoleMount,
  type TrunklineConsoleOptions,
} from './options.js';

const CONTROLLER = Symbol('trunkline:console-controller');

type RootOptions = typeof OPTIONS_TYPE & Pick<DynamicModule, 'imports'>;
type Protection = { token: RootOptions['token'] } | { guards: object } | { decorators: object };

/**
 * Serves the console for the application's bus, on Express or Fastify. Protect it with `token` or `guards`. The
 * application's global guards run first.
 *
 * @example
 * TrunklineConsoleModule.forRoot({ token: true });
 * TrunklineConsoleModule.forRoot({ path: '/admin/bus', guards: [AdminGuard], allowedHosts: ['shop.example.com'] });
 */
@Module({})
export class TrunklineConsoleModule extends ConfigurableModuleClass implements NestModule {
  @Inject(CONTROLLER) private readonly controller!: ConsoleController;
  @Inject(HttpAdapterHost) private readonly http!: HttpAdapterHost;

  // The third overload accepts these too, but an editor shows no description for a property of a union.
  /** Mounts the console behind a `token`. */
  static override forRoot(options: RootOptions & { token: RootOptions['token'] }): DynamicModule;
  /** Mounts the console behind `guards`. `imports` are the modules that they depend on. */
  static override forRoot(options: RootOptions & { guards: object }): DynamicModule;
  /** Mounts the console behind a `token` or `guards`. `imports` are the modules that the guards depend on. */
  static override forRoot(options: RootOptions & Protection): DynamicModule;
  /** @deprecated Pass `token` or `guards`. Without them, everyone whom the global guards admit can use the console. */
  static override forRoot(options?: RootOptions): DynamicModule;
  static override forRoot(options: RootOptions = {}): DynamicModule {
    return withConsole({ ...super.forRoot(options), imports: options.imports ?? [] }, options);
  }

  /** Takes `path`, `guards` and `decorators` next to the factory. Without `guards`, return a `token` from it. */
  static override forRootAsync(options: typeof ASYNC_OPTIONS_TYPE): DynamicModule {
    return withConsole(super.forRootAsync(options), options);
  }

  /** Nest calls this once the HTTP platform is known, and before it reads the routes. */
  configure(): void {
    this.controller.declareRoutes(this.http.httpAdapter);
  }
}

function withConsole(
  definition: DynamicModule,
  { path = '/trunkline', guards = [], decorators }: TrunklineConsoleMount,
): DynamicModule {
  if (!/^[\w.~/-]*$/.test(path)) {
    throw new TrunklineError('MISUSE', `TrunklineConsoleModule: path must look like /admin/bus, got "${path}"`);
  }
  const controller = createController(path, guards, decorators);
  const create = (
    options: TrunklineConsoleOptions,
    modules: ModuleRef,
    config: ApplicationConfig,
    http: HttpAdapterHost,
  ): MountedConsole => {
    // Ignoring them would leave the console without the guards that the application asked for.
    const given: TrunklineConsoleMount & TrunklineConsoleOptions = options;
    if (
      (given.guards ?? guards) !== guards ||
      (given.path ?? path) !== path ||
      (given.decorators ?? decorators) !== decorators
    ) {
      throw new TrunklineError(
        'MISUSE',
        'TrunklineConsoleModule.forRootAsync: pass path and guards next to the factory, and decorators too',
      );
    }
    const mount = { path, hasGuards: guards.length > 0, hasDecorators: decorators !== undefined };
    return new MountedConsole(mount, options, modules, config, http);
  };
  return {
    ...definition,
    controllers: [controller.type],
    providers: [
      ...(definition.providers ?? []),
      { provide: CONTROLLER, useValue: controller },
      {
        provide: MountedConsole,
        inject: [CONSOLE_OPTIONS, ModuleRef, ApplicationConfig, HttpAdapterHost],
        useFactory: create,
      },
    ],
  };
}
