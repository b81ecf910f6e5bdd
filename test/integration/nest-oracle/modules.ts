import { Inject, Injectable, Module, Scope, forwardRef } from '@nestjs/common';
import { TrunklineModule, type TrunklineModuleOptions } from 'trunkline';
import { type Recipe, controller } from './recipe.js';

const ECHO: Omit<Recipe, 'name'> = {
  define: ({ Handle, Input }) => controller([Handle], [Input()]),
  inputs: [{ id: 1 }],
  outcomes: [{ id: 1 }],
};

export const MODULES: readonly Recipe[] = [
  { ...ECHO, name: 'snapshot: true', appOptions: { snapshot: true } },
  {
    ...ECHO,
    name: 'forRootAsync with useClass, and an engine that is a provider',
    root({ engine, ...options }) {
      @Module({ providers: [{ provide: 'engine', useFactory: () => engine }], exports: ['engine'] })
      class Engines {}
      class Options {
        constructor(@Inject('engine') private readonly provided: TrunklineModuleOptions['engine']) {}
        create() {
          return { ...options, engine: this.provided };
        }
      }
      return TrunklineModule.forRootAsync({ imports: [Engines], useClass: Options });
    },
  },
  {
    name: 'forwardRef between modules, and to a request-scoped provider',
    define({ Handle }) {
      class Orders {
        constructor(@Inject(forwardRef(() => Basket)) private readonly basket: { count: number }) {}
        @Handle
        handle() {
          return [++this.basket.count];
        }
      }
      @Injectable({ scope: Scope.REQUEST })
      class Basket {
        constructor(@Inject('stock') public count: number) {}
      }
      @Module({ imports: [forwardRef(() => Stock)], providers: [Basket], exports: [Basket] })
      class Baskets {}
      @Module({
        imports: [forwardRef(() => Baskets)],
        providers: [{ provide: 'stock', useValue: 3 }],
        exports: ['stock'],
      })
      class Stock {}
      return { imports: [Baskets], controllers: [Orders] };
    },
    inputs: [{}, {}],
    outcomes: [[4], [4]],
  },
];
