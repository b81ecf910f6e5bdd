import { expect, it } from '@jest/globals';
import { describeNestApp } from './nest-app.js';
import { Project, tarball } from './project.js';

describeNestApp('Nest 10, CommonJS, Express 4, TypeScript 5 and Jest', {
  cli: '10.4.9',
  newFlags: ['--strict'],
  platform: 'Express',
  packages: ['@nestjs/microservices@10', 'class-validator@0.14', 'ioredis@5'],
  builds: ['--webpack', '--builder=tsc'],
});

const SHUTDOWN = `
const { Module } = require('@nestjs/common');
const { NestFactory } = require('@nestjs/core');
const { Bus, TrunklineModule, queue, text } = require('trunkline');
const { memory } = require('trunkline/memory');

const Job = queue('job', text());
const create = (bus) => {
  const handler = bus.work(Job, () => {});
  const hook = (name) => async () => {
    await bus.enqueue(Job, name);
    console.log(name, handler.health().state === 'running' ? 'consuming' : 'idle');
  };
  return { onModuleInit: hook('init'), onModuleDestroy: hook('destroy'), onApplicationShutdown: hook('shutdown') };
};
class App {}
Module({
  imports: [TrunklineModule.forRoot({ service: 'shop', engine: memory() })],
  providers: [{ provide: 'hooks', inject: [Bus], useFactory: create }],
})(App);
NestFactory.createApplicationContext(App, { logger: false }).then(async (app) => {
  const bus = app.get(Bus);
  console.log('started', bus.health().status);
  await app.close();
  console.log(bus.health().state);
});
`;

// Nest 10 runs shutdown hooks in start-up order, and later versions in reverse.
it.each(['10.0.0', '10'])(
  'Nest %s stops the handlers before the first shutdown hook, and closes the bus after the last',
  async (version) => {
    const project = new Project();
    try {
      project.write('package.json', '{}');
      await project.run(
        'npm',
        'install',
        '--ignore-scripts',
        tarball(),
        `@nestjs/common@${version}`,
        `@nestjs/core@${version}`,
        'reflect-metadata@0.1',
      );
      const output = await project.runScript('shutdown.cjs', SHUTDOWN);
      expect(output.split('\n')).toEqual(['init idle', 'started up', 'destroy idle', 'shutdown idle', 'closed']);
    } finally {
      await project.close();
    }
  },
);
