import { Module } from '@nestjs/common';
import { TrunklineConsumersModule } from '../lifecycle/lifecycle-modules.js';

/**
 * Makes every `TrunklineServer` of the application start consuming after the bootstrap hooks and stop before the destroy
 * hooks. `TrunklineModule` does the same, so import this module only in an application that has no bus.
 *
 * @example
 * \@Module({ imports: [TrunklineTransportModule], controllers: [Orders] })
 * class AppModule {}
 */
@Module({ imports: [TrunklineConsumersModule] })
export class TrunklineTransportModule {}
