import { Controller, Get, HttpCode, ServiceUnavailableException } from '@nestjs/common';
import { ApiExcludeController } from '@nestjs/swagger';
import { Bus, TrunklineHealthIndicator } from 'trunkline';
import { Deferrals } from '../mail/deferrals.js';
import { SmtpPool } from '../mail/smtp-pool.js';

/** `live` and `serving` are the liveness and readiness probes. `ready` also covers the handlers, so it suits alerts. */
@ApiExcludeController()
@Controller('health')
export class HealthController {
  constructor(
    private readonly bus: Bus,
    private readonly indicator: TrunklineHealthIndicator,
    private readonly deferrals: Deferrals,
    private readonly smtp: SmtpPool,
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
    const reason = this.smtp.problem ?? this.deferrals.problem;
    if (health.status === 'up') return reason === undefined ? health : { ...health, status: 'degraded', reason };
    const [problem, ...others] = health.lanes.filter(({ state }) => state !== 'running' && state !== 'paused');
    const isOnlyProblem = others.length === 0 && health.state === 'running' && health.reason === undefined;
    const isSmtpOutage = problem?.breaker !== undefined && problem.breaker !== 'closed';
    if (!isOnlyProblem || !isSmtpOutage) throw new ServiceUnavailableException(health);
    // The service still accepts e-mails during an SMTP outage, so the status code stays 200.
    return { ...health, status: 'degraded', reason: `SMTP outage: ${problem.reason}` };
  }
}
