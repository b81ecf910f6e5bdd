import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { gunzipSync } from 'node:zlib';

/** An error event of Sentry. */
export interface Report {
  readonly exception: { readonly values: readonly { readonly value: string }[] };
  readonly user?: { readonly id?: string };
  readonly tags?: Readonly<Record<string, string>>;
  readonly breadcrumbs?: readonly { readonly category: string; readonly message: string }[];
  readonly contexts: { readonly trace: { readonly trace_id: string } };
}

export interface Span {
  readonly name: string;
  readonly traceId: string;
  readonly startMs: number;
}

interface OtlpRequest {
  resourceSpans: { scopeSpans: { spans: { name: string; traceId: string; startTimeUnixNano: string }[] }[] }[];
}

interface SentrySpans {
  items: { name: string; trace_id: string; start_timestamp: number }[];
}

/** A mock of Sentry and of an OTLP collector, on loopback. */
export class Collector {
  readonly reports: Report[] = [];
  readonly spans: Span[] = [];
  readonly #server = createServer((request, response) => {
    const receive = (body: Buffer): void => {
      const text = String(request.headers['content-encoding'] === 'gzip' ? gunzipSync(body) : body);
      if (request.url === '/v1/traces') this.#addOtlp(JSON.parse(text));
      else this.#addEnvelope(text);
      response.end('{}');
    };
    void buffer(request).then(receive, () => response.destroy());
  });

  /** Resolves with the port. */
  async listen(): Promise<number> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return (this.#server.address() as AddressInfo).port;
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }

  #addOtlp({ resourceSpans }: OtlpRequest): void {
    const all = resourceSpans.flatMap(({ scopeSpans }) => scopeSpans).flatMap(({ spans }) => spans);
    for (const { name, traceId, startTimeUnixNano } of all)
      this.spans.push({ name, traceId, startMs: Number(startTimeUnixNano) / 1e6 });
  }

  /** An envelope has a header line, and then two lines for each item. */
  #addEnvelope(text: string): void {
    const lines = text.trim().split('\n');
    for (let at = 1; at < lines.length; at += 2) {
      const { type } = JSON.parse(lines[at]!) as { type: string };
      if (type === 'event') this.reports.push(JSON.parse(lines[at + 1]!));
      if (type !== 'span') continue;
      for (const span of (JSON.parse(lines[at + 1]!) as SentrySpans).items)
        this.spans.push({ name: span.name, traceId: span.trace_id, startMs: span.start_timestamp * 1_000 });
    }
  }
}
