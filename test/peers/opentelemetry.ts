// Specs in libs and apps import this, because only files under test/ find the packages of test/package.json.
export * from '@opentelemetry/sdk-trace-node';
export * as conventions from '@opentelemetry/semantic-conventions/incubating';
