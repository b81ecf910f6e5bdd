import {
  type ExecutionContext,
  Inject,
  Injectable,
  Module,
  type Provider,
  Scope,
  type Type,
  UseGuards,
  forwardRef,
} from '@nestjs/common';
import {
  ContextIdFactory,
  DiscoveryModule,
  DiscoveryService,
  INQUIRER,
  LazyModuleLoader,
  ModuleRef,
  REQUEST,
} from '@nestjs/core';
import { FAILED, type HasHeaders, REJECTED, type Recipe, controller, inputOf } from './recipe.js';

@Injectable({ scope: Scope.REQUEST })
class UnitOfWork {
  readonly steps: string[] = [];
  constructor(@Inject(REQUEST) readonly request: object) {}
}

/** A route cannot be on a provider, so it stays on a controller. */
function provided(name: string, providers: (type: Type) => Provider[]): Recipe {
  return {
    name,
    define({ kind, Handle, Input }) {
      const type = controller([Handle], [Input()]);
      return kind === 'route' ? type : { providers: providers(type) };
    },
    outcomes: [{}],
  };
}

function durable(
  name: string,
  tenantIn: (request: { message?: HasHeaders; headers: { tenant: string } }) => string,
): Recipe {
  return {
    name,
    configure() {
      const tree = ContextIdFactory.create();
      ContextIdFactory.apply({
        attach: (contextId, request) => ({
          resolve: ({ isTreeDurable }) => (isTreeDurable ? tree : contextId),
          payload: { tenant: tenantIn(request as never) },
        }),
      });
    },
    define({ Handle }) {
      @Injectable({ scope: Scope.REQUEST, durable: true })
      class Pool {
        uses = 0;
        constructor(@Inject(REQUEST) readonly request: { tenant: string }) {}
      }
      class Orders {
        constructor(@Inject(Pool) private readonly pool: Pool) {}
        @Handle
        handle() {
          return [this.pool.request.tenant, ++this.pool.uses];
        }
      }
      return { controllers: [Orders], providers: [Pool] };
    },
    inputs: [{}, {}],
    outcomes: [1, 2].map((uses) => ['acme', uses]),
  };
}

export const INJECTION: readonly Recipe[] = [
  {
    name: 'a request-scoped guard that shares a provider with the method',
    define({ Handle, NestInput }) {
      @Injectable()
      class Guard {
        constructor(private readonly work: UnitOfWork) {}
        canActivate(context: ExecutionContext) {
          this.work.steps.push('guard');
          return 'id' in inputOf(context);
        }
      }
      class Orders {
        constructor(@Inject(UnitOfWork) private readonly work: UnitOfWork) {}
        @Handle
        @UseGuards(Guard)
        handle(@NestInput('id') id: number) {
          return [...this.work.steps, id];
        }
      }
      return { controllers: [Orders], providers: [UnitOfWork] };
    },
    inputs: [{ id: 1 }, {}, { id: 2 }],
    outcomes: [['guard', 1], REJECTED, ['guard', 2]],
  },
  {
    name: 'ContextIdFactory.getByRequest',
    define({ Handle }) {
      class Orders {
        constructor(
          @Inject(UnitOfWork) private readonly work: UnitOfWork,
          private readonly modules: ModuleRef,
        ) {}
        @Handle
        async handle() {
          this.work.steps.push('own');
          return (await this.modules.resolve(UnitOfWork, ContextIdFactory.getByRequest(this.work.request))).steps;
        }
      }
      return { controllers: [Orders], providers: [UnitOfWork] };
    },
    inputs: [{}, {}],
    outcomes: [['own'], ['own']],
  },
  {
    name: 'a transient provider with INQUIRER, and property injection',
    define({ Handle }) {
      @Injectable({ scope: Scope.TRANSIENT })
      class Log {
        constructor(@Inject(INQUIRER) readonly owner: object) {}
      }
      class Orders {
        @Inject('region') region!: string;
        constructor(@Inject(Log) private readonly log: Log) {}
        @Handle
        handle() {
          return [this.log.owner.constructor.name, this.region];
        }
      }
      return { controllers: [Orders], providers: [Log, { provide: 'region', useValue: 'north' }] };
    },
    outcomes: [['Orders', 'north']],
  },
  {
    name: 'forwardRef between providers',
    define({ Handle }) {
      class Stock {
        readonly count = 3;
        constructor(@Inject(forwardRef(() => Prices)) readonly prices: { stock: { count: number } }) {}
      }
      class Prices {
        constructor(@Inject(forwardRef(() => Stock)) readonly stock: object) {}
      }
      class Orders {
        constructor(@Inject(Stock) private readonly stock: Stock) {}
        @Handle
        handle() {
          return [this.stock.prices.stock.count];
        }
      }
      return { controllers: [Orders], providers: [Stock, Prices] };
    },
    outcomes: [[3]],
  },
  {
    name: 'a lazy module that the method loads',
    define({ Handle }) {
      @Module({ providers: [{ provide: 'report', useValue: 'loaded' }] })
      class Reports {}
      class Orders {
        constructor(@Inject(LazyModuleLoader) private readonly loader: LazyModuleLoader) {}
        @Handle
        async handle() {
          return [(await this.loader.load(() => Reports)).get('report')];
        }
      }
      return Orders;
    },
    outcomes: [['loaded']],
  },
  {
    name: 'DiscoveryService.createDecorator',
    define({ Handle }) {
      const Feature = DiscoveryService.createDecorator();
      @Feature('orders')
      class Orders {
        constructor(private readonly discovery: DiscoveryService) {}
        @Handle
        handle() {
          return this.discovery.getControllers({ metadataKey: Feature.KEY }).map(({ name }) => name);
        }
      }
      return { imports: [DiscoveryModule], controllers: [Orders] };
    },
    outcomes: [['Orders']],
  },
  provided('useExisting', (type) => [type, { provide: 'alias', useExisting: type }]),
  provided('an async factory', (type) => [{ provide: 'orders', useFactory: async () => new type() }]),
  provided("a factory that returns another provider's instance", (type) => [
    { provide: 'chosen', inject: [type], useFactory: (instance) => instance },
    type,
  ]),
  durable('a durable provider', (request) => request.message?.header('tenant') ?? request.headers?.tenant),
  {
    ...durable('a durable provider whose strategy was written for HTTP', (request) => request.headers.tenant),
    difference: { call: [FAILED, FAILED], job: [FAILED, FAILED], reason: 'The request is `{ payload, message }`' },
  },
];
