import { Controller, Get, HttpCode, ServiceUnavailableException } from '@nestjs/common';
import { ApiExcludeController } from '@nestjs/swagger';
import { Bus } from 'trunkline';
import { Deferrals } from '../mail/deferrals.js';

/** Liveness and readiness probes. The service is ready while its handlers are consuming. */
@ApiExcludeController()
@Controller('health')
export class HealthController {
  constructor(
    private readonly bus: Bus,
    private readonly deferrals: Deferrals,
  ) {}

  @Get('live')
  @HttpCode(200)
  live(): { status: string } {
    return { status: 'up' };
  }

  @Get('ready')
  ready(): unknown {
    const health = this.bus.health();
    const reason = this.deferrals.problem;
    if (health.status === 'up') return reason === undefined ? health : { ...health, status: 'degraded', reason };
    const [problem, ...others] = health.lanes.filter(({ state }) => state !== 'running' && state !== 'paused');
    const isOnlyProblem = others.length === 0 && health.state === 'running' && health.reason === undefined;
    const isSmtpOutage = problem?.breaker !== undefined && problem.breaker !== 'closed';
    if (!isOnlyProblem || !isSmtpOutage) throw new ServiceUnavailableException(health);
    // The service still accepts e-mails during an SMTP outage, so the status code stays 200.
    return { ...health, status: 'degraded', reason: `SMTP outage: ${problem.reason}` };
  }
}
