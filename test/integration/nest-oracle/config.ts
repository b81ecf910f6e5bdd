import { ConfigurableModuleBuilder, Controller, Inject, Module } from '@nestjs/common';
import { ConditionalModule, ConfigModule, ConfigService, registerAs } from '@nestjs/config';
import { type Recipe, controller } from './recipe.js';

interface Shop {
  readonly region: string;
}

const shop = registerAs('shop', (): Shop => ({ region: 'north' }));
const configModule = () => ConfigModule.forRoot({ load: [shop], cache: true, ignoreEnvFile: true });

export const CONFIG: readonly Recipe[] = [
  {
    name: 'registerAs, with a cached ConfigService',
    define({ Handle }) {
      class Orders {
        constructor(
          @Inject(shop.KEY) private readonly settings: Shop,
          private readonly config: ConfigService,
        ) {}
        @Handle
        handle() {
          return [this.settings.region, this.config.get('shop.region')];
        }
      }
      return { imports: [configModule()], controllers: [Orders] };
    },
    outcomes: [['north', 'north']],
  },
  {
    name: 'a module that asProvider configures',
    define({ Handle }) {
      const { ConfigurableModuleClass, MODULE_OPTIONS_TOKEN } = new ConfigurableModuleBuilder<Shop>().build();
      @Module({ exports: [MODULE_OPTIONS_TOKEN] })
      class Shipping extends ConfigurableModuleClass {}
      class Orders {
        constructor(@Inject(MODULE_OPTIONS_TOKEN) private readonly options: Shop) {}
        @Handle
        handle() {
          return this.options;
        }
      }
      return { imports: [Shipping.registerAsync(shop.asProvider())], controllers: [Orders] };
    },
    outcomes: [{ region: 'north' }],
  },
  {
    name: 'ConditionalModule, which chooses one of two methods',
    define({ Handle }) {
      const modules = [false, true].map((isChosen) => {
        const type = controller([Handle], [], () => ({ isChosen }));
        Controller()(type);
        @Module({ controllers: [type] })
        class Variant {}
        return ConditionalModule.registerWhen(Variant, () => isChosen);
      });
      return { imports: [configModule(), ...modules] };
    },
    outcomes: [{ isChosen: true }],
  },
];
