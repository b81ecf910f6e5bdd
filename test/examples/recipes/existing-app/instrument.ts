// Loaded before the application. With TRACING=sentry, Sentry is the OpenTelemetry SDK; otherwise the app has its own.
import { context, propagation, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { W3CTraceContextPropagator } from '@opentelemetry/core';
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-http';
import { registerInstrumentations } from '@opentelemetry/instrumentation';
import { HttpInstrumentation } from '@opentelemetry/instrumentation-http';
import { IORedisInstrumentation } from '@opentelemetry/instrumentation-ioredis';
import { PgInstrumentation } from '@opentelemetry/instrumentation-pg';
import { BatchSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import * as Sentry from '@sentry/nestjs';

const collector = `127.0.0.1:${process.env['COLLECTOR_PORT']}`;
const provider = process.env['TRACING'] === 'sentry' ? undefined : registerSdk();

const tracing: Sentry.NodeOptions = {
  enableOpenTelemetrySetup: true,
  tracesSampler: ({ attributes, inheritOrSampleWith }) =>
    attributes?.['db.system.name'] === 'redis' ? 0 : inheritOrSampleWith(1),
};

Sentry.init({
  dsn: `http://key@${collector}/1`,
  ...(provider === undefined && tracing),
  integrations: (defaults) => [
    ...defaults.filter(({ name }) => name !== 'Dedupe'), // It drops an error that equals the previous one.
    ...(provider === undefined ? [] : [Sentry.openTelemetryIntegration()]),
  ],
});

function registerSdk(): TracerProvider {
  const exporter = new OTLPTraceExporter({ url: `http://${collector}/v1/traces` });
  const sdk = new TracerProvider({ spanProcessors: [new BatchSpanProcessor({ exporter, maxQueueSize: 100_000 })] });
  trace.setGlobalTracerProvider(sdk);
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  propagation.setGlobalPropagator(new W3CTraceContextPropagator());
  const http = new HttpInstrumentation({ disableOutgoingRequestInstrumentation: true });
  registerInstrumentations({ instrumentations: [http, new PgInstrumentation(), new IORedisInstrumentation()] });
  return sdk;
}

export async function flushTelemetry(): Promise<void> {
  await Promise.all([provider?.forceFlush(), Sentry.flush(30_000)]);
}
