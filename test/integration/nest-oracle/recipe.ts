import type {
  Body,
  DynamicModule,
  ExecutionContext,
  INestApplication,
  ModuleMetadata,
  NestApplicationOptions,
  PipeTransform,
  Type,
} from '@nestjs/common';
import type { TrunklineModuleOptions } from 'trunkline';

export type Kind = 'route' | 'call' | 'job';

/** A 4xx status, or a job that fails without a retry. */
export const REJECTED = '(rejected)';
/** Any other error, or a job that fails in every attempt. */
export const FAILED = '(failed)';

export interface Decorators {
  readonly kind: Kind;
  /** `@Post()`, `@Respond()` or `@Work()`. */
  readonly Handle: MethodDecorator;
  /** `@Body()`, or Trunkline's `@Payload()`. */
  readonly Input: (...pipes: PipeTransform[]) => ParameterDecorator;
  /** `@Body()`, or the `@Payload()` of `@nestjs/microservices`. */
  readonly NestInput: typeof Body;
  /** `@Req()`, or Trunkline's `@Ctx()`. */
  readonly Context: (...pipes: PipeTransform[]) => ParameterDecorator;
}

export interface Recipe {
  readonly name: string;
  /** The first major version of Nest that has it. */
  readonly since?: number;
  /** Returns a controller or a module. It is called once for each kind. */
  define(decorators: Decorators): Type | ModuleMetadata;
  /** Whether the handlers are providers of lazy modules, each loaded twice after start-up. A route cannot be lazy. */
  readonly isLazy?: boolean;
  /** Default: `TrunklineModule.forRoot`. */
  root?(options: TrunklineModuleOptions): DynamicModule;
  readonly appOptions?: NestApplicationOptions;
  /** Adds global enhancers. */
  configure?(app: INestApplication): unknown;
  /** Default: true. An explicit undefined leaves the option unset. */
  readonly globalEnhancers?: TrunklineModuleOptions['globalEnhancers'];
  /** Sent in order, each with the header `tenant: acme`. Default: one empty object. */
  readonly inputs?: readonly unknown[];
  /** The route's outcome for each input. They are stated so that a broken recipe cannot pass by failing everywhere. */
  readonly outcomes: readonly unknown[];
  /** The outcomes of the call and the job, if they differ on purpose. docs/reference/nest.md must give the reason. */
  readonly difference?: {
    readonly call?: readonly unknown[];
    readonly job: readonly unknown[];
    readonly reason: string;
  };
  /** The error with which the application must fail to start. It then has no `outcomes`. */
  readonly startError?: RegExp;
  readonly warnings?: readonly RegExp[];
}

/** Express's request or the `Message`. */
export interface HasHeaders {
  header(name: string): string | undefined;
}

export function tenantOf(context: ExecutionContext): string | undefined {
  return context.getArgByIndex<HasHeaders>(context.getType() === 'http' ? 0 : 1).header('tenant');
}

export function inputOf(context: ExecutionContext): Record<string, string> {
  return context.getType() === 'http' ? context.switchToHttp().getRequest().body : context.getArgByIndex(0);
}

/** A controller whose method calls `run`. `parameters` are the decorators of its parameters, by position. */
export function controller(
  decorators: readonly MethodDecorator[],
  parameters: readonly (ParameterDecorator | undefined)[],
  run: (...args: never[]) => unknown = (input) => input,
): Type {
  class Orders {
    handle(...args: never[]) {
      return run(...args);
    }
  }
  const { prototype } = Orders;
  Reflect.defineMetadata(
    'design:paramtypes',
    parameters.map(() => Object),
    prototype,
    'handle',
  );
  parameters.forEach((decorate, index) => decorate?.(prototype, 'handle', index));
  Reflect.decorate([...decorators], prototype, 'handle', Object.getOwnPropertyDescriptor(prototype, 'handle'));
  return Orders;
}
