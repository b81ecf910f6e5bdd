import { setTimeout as sleep } from 'node:timers/promises';
import * as common from '@nestjs/common';
import {
  type ArgumentsHost,
  BadRequestException,
  ClassSerializerInterceptor,
  type ExecutionContext,
  Injectable,
  type NestInterceptor,
  NotFoundException,
  SerializeOptions,
  UseFilters,
  UseGuards,
  UseInterceptors,
  applyDecorators,
} from '@nestjs/common';
import { BaseExceptionFilter, Reflector } from '@nestjs/core';
import { Exclude } from 'class-transformer';
import { EMPTY, type OperatorFunction, catchError, map, of, retry, throwError, timeout } from 'rxjs';
import { Reject, RetryLater } from 'trunkline';
import { z } from 'zod';
import { FAILED, REJECTED, type Recipe, controller, inputOf } from './recipe.js';

const Roles = Reflector.createDecorator<string[]>();

@Injectable()
class RolesGuard {
  constructor(private readonly reflector: Reflector) {}

  canActivate(context: ExecutionContext) {
    const roles = this.reflector.getAllAndMerge<string[]>(Roles.KEY, [context.getHandler(), context.getClass()]);
    return roles.includes(inputOf(context)['role']!);
  }
}

class Account {
  name = 'Ada';
  @Exclude() password = 'sample';
}

const guarded = { inputs: [{ role: 'admin' }, { role: 'guest' }], outcomes: [{ role: 'admin' }, REJECTED] };
const piping = (operator: OperatorFunction<unknown, unknown>) =>
  UseInterceptors({ intercept: (_, next) => next.handle().pipe(operator) } satisfies NestInterceptor);
const httpFilter = {
  catch: (_: unknown, host: ArgumentsHost) => void host.switchToHttp().getResponse().status(500).json({}),
};
const FILTER_FAILED = /An exception filter of Orders.handle failed/;
const INSTRUCTIONS = 'They are instructions to the bus';

function failing(error: Error, times = Infinity) {
  let runs = 0;
  return () => {
    if (++runs <= times) throw error;
    return { runs };
  };
}

export const ENHANCERS: readonly Recipe[] = [
  {
    name: 'a guard class in a lazy module',
    isLazy: true,
    define: ({ Handle, Input }) => controller([Handle, Roles(['admin']), UseGuards(RolesGuard)], [Input()]),
    ...guarded,
  },
  {
    name: 'a guard class and metadata in applyDecorators',
    define: ({ Handle, Input }) =>
      controller([applyDecorators(Handle, UseGuards(RolesGuard), Roles(['admin']))], [Input()]),
    ...guarded,
  },
  {
    name: 'a guard on a class that inherits its handler',
    define({ Handle, Input }) {
      @UseGuards(RolesGuard)
      @Roles(['admin'])
      class Derived extends controller([Handle], [Input()]) {}
      return Derived;
    },
    ...guarded,
  },
  {
    name: 'a global guard',
    configure: (app) => app.useGlobalGuards(new RolesGuard(app.get(Reflector))),
    define: ({ Handle, Input }) => controller([Handle, Roles(['admin'])], [Input()]),
    ...guarded,
  },
  {
    name: 'an interceptor that wraps results',
    define: ({ Handle, Input }) => controller([Handle, piping(map((data) => ({ data })))], [Input()]),
    outcomes: [{ data: {} }],
  },
  {
    name: 'an interceptor that maps errors',
    define: ({ Handle }) =>
      controller(
        [Handle, piping(catchError(() => throwError(() => new BadRequestException())))],
        [],
        failing(new Error('no database')),
      ),
    outcomes: [REJECTED],
  },
  {
    name: 'an interceptor that calls the method again',
    define: ({ Handle }) => controller([Handle, piping(retry(1))], [], failing(new Reject('not yet'), 1)),
    outcomes: [{ runs: 2 }],
  },
  {
    name: 'an interceptor that times out',
    define: ({ Handle }) => controller([Handle, piping(timeout(1))], [], () => sleep(20).then(() => sleep(1))),
    outcomes: [FAILED],
  },
  {
    name: 'a method that outlasts a timeout does not overlap itself',
    define({ Handle }) {
      let [runs, running] = [0, 0];
      const firstTimesOut: NestInterceptor = {
        intercept: (_, next) => (runs === 0 ? next.handle().pipe(timeout(1)) : next.handle()),
      };
      return controller([Handle, UseInterceptors(firstTimesOut)], [], async () => {
        running += 1;
        if (++runs === 1) await sleep(50).then(() => sleep(1));
        return { running: running-- };
      });
    },
    outcomes: [FAILED],
    difference: { job: [{ running: 1 }], reason: 'Their sender does not wait for the result' },
  },
  {
    name: 'an interceptor that swallows Reject',
    define: ({ Handle }) => controller([Handle, piping(catchError(() => of({})))], [], failing(new Reject('invalid'))),
    outcomes: [{}],
    difference: { call: [FAILED], job: [REJECTED], reason: INSTRUCTIONS },
  },
  {
    name: 'RetryLater under a filter written for HTTP',
    define: ({ Handle }) => controller([Handle, UseFilters(httpFilter)], [], failing(new RetryLater(1), 3)),
    outcomes: [FAILED],
    difference: { job: [{ runs: 4 }], reason: INSTRUCTIONS },
  },
  {
    name: 'an observable that ends without a value',
    define: ({ kind, Handle }) => controller([Handle], [], () => (kind === 'route' ? of(undefined) : EMPTY)),
    outcomes: [null],
  },
  {
    name: 'an async filter that only logs the errors of handlers',
    configure: (app) =>
      app.useGlobalFilters({
        async catch(error, host) {
          if (host.getType() === 'http') httpFilter.catch(error, host);
        },
      }),
    define: ({ Handle }) => controller([Handle], [], failing(new Error('no database'))),
    outcomes: [FAILED],
  },
  {
    name: 'a global filter that extends BaseExceptionFilter',
    configure: (app) => app.useGlobalFilters(new (class extends BaseExceptionFilter {})(app.getHttpAdapter())),
    define: ({ Handle }) => controller([Handle], [], failing(new NotFoundException())),
    outcomes: [REJECTED],
    warnings: [FILTER_FAILED, FILTER_FAILED],
  },
  {
    name: 'a global ClassSerializerInterceptor',
    globalEnhancers: undefined,
    configure: (app) => app.useGlobalInterceptors(new ClassSerializerInterceptor(app.get(Reflector))),
    define: ({ Handle }) => controller([Handle], [], () => new Account()),
    outcomes: [{ name: 'Ada' }],
  },
  {
    name: 'a global StandardSchemaSerializerInterceptor',
    since: 12,
    globalEnhancers: false,
    configure: (app) => app.useGlobalInterceptors(new common.StandardSchemaSerializerInterceptor(app.get(Reflector))),
    define: ({ Handle }) =>
      controller([Handle, SerializeOptions({ schema: z.object({ name: z.string() }) })], [], () => new Account()),
    outcomes: [{ name: 'Ada' }],
  },
];
