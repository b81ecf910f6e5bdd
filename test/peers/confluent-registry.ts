// Specs in libs and apps import this, because only files under test/ find the packages of test/package.json.
export { SchemaRegistry, SchemaType } from '@kafkajs/confluent-schema-registry';
