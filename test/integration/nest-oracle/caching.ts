import { CacheInterceptor, CacheKey, CacheModule } from '@nestjs/cache-manager';
import { UseInterceptors } from '@nestjs/common';
import { APP_INTERCEPTOR } from '@nestjs/core';
import { FAILED, REJECTED, type Recipe, controller, inputOf } from './recipe.js';

function counting(...decorators: MethodDecorator[]) {
  let runs = 0;
  // With cache-manager 8, Nest's module cannot limit the size of the default store, and warns unless it has no limit.
  return {
    imports: [CacheModule.register({ max: Infinity })],
    controllers: [controller(decorators, [], () => ++runs)],
  };
}

const LIKE_A_REQUEST = { method: 'GET', originalUrl: '/prices' };

const GLOBAL: Omit<Recipe, 'name'> = {
  define: ({ kind, Handle }) => ({
    ...counting(Handle),
    providers: kind === 'route' ? [{ provide: APP_INTERCEPTOR, useClass: CacheInterceptor }] : [],
  }),
  inputs: [{}, {}, LIKE_A_REQUEST, LIKE_A_REQUEST],
  outcomes: [1, 2, 3, 4],
};

export const CACHING: readonly Recipe[] = [
  {
    name: 'CacheInterceptor with @CacheKey',
    define: ({ kind, Handle }) => counting(Handle, UseInterceptors(CacheInterceptor), CacheKey(kind)),
    inputs: [{ id: 1 }, { id: 2 }],
    outcomes: [1, 1],
  },
  {
    name: 'CacheInterceptor with a key from the input',
    define({ kind, Handle }) {
      const key = CacheKey((context) => `${kind} ${inputOf(context)['id']}`);
      return counting(Handle, UseInterceptors(CacheInterceptor), key);
    },
    inputs: [{ id: 1 }, { id: 2 }, { id: 1 }],
    outcomes: [1, 2, 1],
  },
  { ...GLOBAL, name: 'a global CacheInterceptor that globalEnhancers leaves out', globalEnhancers: [] },
  {
    ...GLOBAL,
    name: 'a global CacheInterceptor without globalEnhancers',
    globalEnhancers: undefined,
    outcomes: [],
    startError: /needs the option globalEnhancers.* interceptor CacheInterceptor/,
  },
  {
    ...GLOBAL,
    name: 'a global CacheInterceptor',
    inputs: [...GLOBAL.inputs!, null],
    outcomes: [...GLOBAL.outcomes, REJECTED], // Express accepts only objects and arrays.
    difference: {
      call: [1, 2, 3, 3, FAILED],
      job: [1, 2, 3, 3, FAILED],
      reason: 'It takes the payload for an HTTP request',
    },
  },
];
