import {
  type ArgumentsHost,
  Catch,
  Controller,
  type ExceptionFilter,
  ForbiddenException,
  Get,
  Header,
  HttpCode,
  HttpException,
  type OnModuleInit,
  Post,
  Query,
  UnsupportedMediaTypeException,
  UseFilters,
} from '@nestjs/common';
import { HttpAdapterHost } from '@nestjs/core';
import type { FastifyAdapter } from '@nestjs/platform-fastify';
import { ApiOperation, ApiTags } from '@nestjs/swagger';
import escapeHtml from 'escape-html';
import type { FastifyReply } from 'fastify';
import { SuppressionReason } from '../gen/trunkline/email/v1/email_pb.js';
import { SuppressionList } from '../recipients/suppressions.js';
import { UnsubscribeLinks } from '../recipients/unsubscribe-links.js';
import { throwUnavailable } from './unavailable.js';

/** The multipart plugin accepts the other type of form. */
const FORM_TYPE = 'application/x-www-form-urlencoded';
const MAX_FORM_BYTES = 10_000;

/** Readers open the links in a browser, so an error is a page too. */
@Catch(HttpException)
class ErrorPage implements ExceptionFilter<HttpException> {
  catch(error: HttpException, host: ArgumentsHost): void {
    const advice =
      error instanceof ForbiddenException
        ? 'This link is invalid or incomplete. Open it again from the e-mail, or copy all of it into the address bar.'
        : 'We cannot process this link at the moment. Try again in a few minutes.';
    const reply = host.switchToHttp().getResponse<FastifyReply>().code(error.getStatus());
    void reply.type('text/html; charset=utf-8').send(page('You are not unsubscribed yet', `<p>${advice}</p>`));
  }
}

/**
 * The target of the unsubscribe links in newsletters. Mail clients POST to it directly (RFC 8058). A GET only shows a
 * page with a button, because security scanners open every link in an e-mail.
 */
@ApiTags('recipients')
@Controller('unsubscribe')
@UseFilters(ErrorPage)
export class UnsubscribeController implements OnModuleInit {
  constructor(
    private readonly suppressions: SuppressionList,
    private readonly links: UnsubscribeLinks,
    private readonly http: HttpAdapterHost<FastifyAdapter>,
  ) {}

  /**
   * RFC 8058 requires this route to accept forms. Their body is ignored, because the URL has all the data. On other
   * routes, a form is usually JSON sent by curl without a content type, so the error explains that.
   */
  onModuleInit(): void {
    const options = { parseAs: 'string', bodyLimit: MAX_FORM_BYTES } as const;
    const server = this.http.httpAdapter.getInstance();
    server.removeContentTypeParser(FORM_TYPE);
    server.addContentTypeParser(FORM_TYPE, options, ({ url }, _body, done) => {
      if (url.startsWith('/unsubscribe')) done(null, {});
      else if (url === '/newsletters/csv')
        done(null, {}); // That route explains what it needs.
      else done(new UnsupportedMediaTypeException("send JSON, with the header 'content-type: application/json'"));
    });
  }

  @Get()
  @Header('content-type', 'text/html; charset=utf-8')
  @ApiOperation({ summary: 'Shows the confirmation page' })
  confirmPage(@Query('address') address = '', @Query('signature') signature = ''): string {
    this.#check(address, signature);
    return page(
      'Unsubscribe from our newsletter?',
      `<p>${escapeHtml(address)}</p><form method="post"><button>Unsubscribe</button></form>`,
    );
  }

  @Post()
  @HttpCode(200)
  @Header('content-type', 'text/html; charset=utf-8')
  @ApiOperation({ summary: 'Unsubscribes an address with one click' })
  async unsubscribe(@Query('address') address = '', @Query('signature') signature = ''): Promise<string> {
    this.#check(address, signature);
    await this.suppressions
      .add(address, SuppressionReason.UNSUBSCRIBED, 'unsubscribed through the link in an e-mail')
      .catch(throwUnavailable);
    return page(
      'Unsubscribed',
      `<p>${escapeHtml(address)} will receive no more newsletters. We will still e-mail you about your orders.</p>`,
    );
  }

  #check(address: string, signature: string): void {
    if (!this.links.isValid(String(address), String(signature))) throw new ForbiddenException();
  }
}

function page(title: string, body: string): string {
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${title}</title>
<style>
  :root { color-scheme: light dark; background: Canvas; }
  body { font: 16px/1.5 system-ui, sans-serif; max-width: 30rem; margin: 4rem auto; padding: 0 1rem; overflow-wrap: anywhere; }
  button { font: inherit; padding: 0.4rem 1rem; }
</style>
<main>
<h1>${title}</h1>
${body}
</main>
</html>
`;
}
