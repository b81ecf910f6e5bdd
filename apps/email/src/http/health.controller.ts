import { Controller, Get, HttpCode, ServiceUnavailableException } from '@nestjs/common';
import { ApiExcludeController } from '@nestjs/swagger';
import { Bus } from '@trunkline/nest';
import { EmailWorker } from '../mail/email.worker.js';

/** Liveness and readiness probes. The service is ready while its handlers are consuming. */
@ApiExcludeController()
@Controller('health')
export class HealthController {
  constructor(
    private readonly bus: Bus,
    private readonly worker: EmailWorker,
  ) {}

  @Get('live')
  @HttpCode(200)
  live(): { status: string } {
    return { status: 'up' };
  }

  @Get('ready')
  ready(): unknown {
    const health = this.bus.health();
    if (health.status !== 'up') throw new ServiceUnavailableException(health);
    // The service still accepts e-mails during an SMTP outage, so the status code stays 200.
    const { reason } = this.worker.outage;
    return reason === undefined ? health : { ...health, status: 'degraded', reason: `SMTP outage: ${reason}` };
  }
}
