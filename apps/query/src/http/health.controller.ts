import { Controller, Get, HttpCode, ServiceUnavailableException } from '@nestjs/common';
import { ApiExcludeController } from '@nestjs/swagger';
import { Bus, TrunklineHealthIndicator } from 'trunkline';

/** `live` and `serving` are the liveness and readiness probes. `ready` also covers the handlers, so it suits alerts. */
@ApiExcludeController()
@Controller('health')
export class HealthController {
  constructor(
    private readonly bus: Bus,
    private readonly indicator: TrunklineHealthIndicator,
  ) {}

  @Get('live')
  @HttpCode(200)
  live(): { status: string } {
    return { status: 'up' };
  }

  @Get('serving')
  async serving(): Promise<unknown> {
    const { bus } = await this.indicator.checkReadiness('bus');
    if (bus?.status !== 'up') throw new ServiceUnavailableException(bus);
    return bus;
  }

  @Get('ready')
  ready(): unknown {
    const health = this.bus.health();
    if (health.status !== 'up') throw new ServiceUnavailableException(health);
    return health;
  }
}
