import multipart from '@fastify/multipart';
import { type DynamicModule, Inject, Module, type NestModule } from '@nestjs/common';
import { APP_INTERCEPTOR, APP_PIPE, HttpAdapterHost } from '@nestjs/core';
import type { FastifyAdapter } from '@nestjs/platform-fastify';
import { claimCheck } from 'trunkline/claims';
import { embedded } from 'trunkline/embedded';
import { kafka } from 'trunkline/kafka';
import { redis } from 'trunkline/redis';
import { type Message, TrunklineModule, combined } from 'trunkline';
import { EMAIL_CONFIG } from './config.js';
import type { EmailConfig } from './config.js';
import { SendEmail } from './contracts.js';
import { BodyLimitsPipe } from './http/body-limits.pipe.js';
import { BouncesController } from './http/bounces.controller.js';
import { DeadLettersController } from './http/dead-letters.controller.js';
import { EmailsController } from './http/emails.controller.js';
import { HealthController } from './http/health.controller.js';
import { allowLargeBodies } from './http/large-bodies.js';
import { LiveController } from './http/live.controller.js';
import { MetricsController } from './http/metrics.controller.js';
import { NewslettersController } from './http/newsletters.controller.js';
import { OrdersController } from './http/orders.controller.js';
import { rejectOtherSites } from './http/other-sites.js';
import { ShipmentsController } from './http/shipments.controller.js';
import { TracedRequests } from './http/traced-requests.js';
import { SuppressionsController } from './http/suppressions.controller.js';
import { UnsubscribeController } from './http/unsubscribe.controller.js';
import { Attachments } from './mail/attachments.js';
import { Deferrals } from './mail/deferrals.js';
import { EmailWorker } from './mail/email.worker.js';
import { EmailComposer } from './mail/email-composer.js';
import { EmailQueue, domainOf } from './mail/email-queue.js';
import { LiveStatusReader } from './mail/live-status.js';
import { NewsletterPreviews } from './mail/newsletter-previews.js';
import { Newsletters } from './mail/newsletters.js';
import { Notifications } from './mail/notifications.js';
import { RecentNewsletters } from './mail/recent-newsletters.js';
import { Smtp } from './mail/smtp.js';
import { SmtpPool } from './mail/smtp-pool.js';
import { Templates } from './mail/templates.js';
import { LinkSecret } from './recipients/link-secret.js';
import { SuppressionList } from './recipients/suppressions.js';
import { UnsubscribeLinks } from './recipients/unsubscribe-links.js';

@Module({})
export class AppModule implements NestModule {
  constructor(
    private readonly http: HttpAdapterHost<FastifyAdapter>,
    @Inject(EMAIL_CONFIG) private readonly config: EmailConfig,
  ) {}

  static with(config: EmailConfig): DynamicModule {
    const topics =
      config.brokers.length > 0 ? kafka({ brokers: config.brokers }) : embedded({ dataDir: config.dataDir });
    const { redisUrl: url, redisDurability: durability } = config;
    const engine =
      url === undefined ? topics : combined({ topics, rest: redis({ url, ...(durability && { durability }) }) });
    const rate = { count: config.domainPerSecond, perMs: 1_000, by: ({ key }: Message) => domainOf(key ?? '') };
    const handlers = { [SendEmail.name]: { concurrency: config.concurrency, rate } };
    return {
      module: AppModule,
      imports: [TrunklineModule.forRoot({ service: 'email', engine, handlers, journal: true, globalEnhancers: false })],
      controllers: [
        OrdersController,
        ShipmentsController,
        EmailsController,
        NewslettersController,
        UnsubscribeController,
        BouncesController,
        DeadLettersController,
        LiveController,
        SuppressionsController,
        HealthController,
        MetricsController,
      ],
      providers: [
        { provide: APP_INTERCEPTOR, useClass: TracedRequests },
        { provide: APP_PIPE, useClass: BodyLimitsPipe },
        { provide: SmtpPool, useFactory: () => new SmtpPool(config.smtpUrl) },
        Smtp,
        { provide: EMAIL_CONFIG, useValue: config },
        LinkSecret,
        {
          provide: UnsubscribeLinks,
          inject: [LinkSecret],
          useFactory: (secret: LinkSecret) => new UnsubscribeLinks(config.publicUrl, secret),
        },
        {
          provide: EmailComposer,
          inject: [UnsubscribeLinks],
          useFactory: (links: UnsubscribeLinks) => new EmailComposer(new Templates(config.templates), links),
        },
        { provide: Attachments, useFactory: () => new Attachments(claimCheck({ store: config.attachmentStore })) },
        SuppressionList,
        EmailWorker,
        Notifications,
        EmailQueue,
        Newsletters,
        NewsletterPreviews,
        RecentNewsletters,
        Deferrals,
        LiveStatusReader,
      ],
    };
  }

  /** Nest calls this before it registers the routes. */
  configure(): void {
    rejectOtherSites(this.http.httpAdapter, this.config.allowedHosts);
    void this.http.httpAdapter.getInstance().register(multipart);
    allowLargeBodies(this.http.httpAdapter, this.config.maxAttachmentBytes);
  }
}
