import { Controller, Get, Header, Module } from '@nestjs/common';
import { HealthCheck, HealthCheckService, TerminusModule } from '@nestjs/terminus';
import { register } from 'prom-client';
import { TrunklineHealthIndicator } from 'trunkline';

@Controller()
class MonitoringController {
  constructor(
    private readonly health: HealthCheckService,
    private readonly trunkline: TrunklineHealthIndicator,
  ) {}

  @Get('ready')
  @HealthCheck()
  ready() {
    return this.health.check([() => this.trunkline.checkReadiness('bus')]);
  }

  @Get('health')
  @HealthCheck()
  check() {
    return this.health.check([() => this.trunkline.check('bus')]);
  }

  @Get('metrics')
  @Header('content-type', register.contentType)
  metrics() {
    return register.metrics();
  }
}

@Module({ imports: [TerminusModule], controllers: [MonitoringController] })
export class MonitoringModule {}
