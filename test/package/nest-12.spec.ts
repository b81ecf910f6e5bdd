import { describeNestApp } from './nest-app.js';

describeNestApp('Nest 12, ESM, Fastify, TypeScript 6 and Vitest', {
  cli: '12.0.15',
  newFlags: ['--type=esm', '--no-observe', '--skip-skills', '--no-interactive'],
  platform: 'Fastify',
  packages: [
    '@nestjs/microservices@12',
    '@nestjs/platform-fastify@12',
    '@fastify/view', // Nest's Fastify adapter cannot be bundled without it.
    'class-validator@0.15',
    'ioredis@6',
    '@swc/cli@0.8',
    '@swc/core@1.16.18',
    '@rspack/core@2',
    'webpack-node-externals@3',
  ],
  builds: ['--builder=swc', '--builder=rspack', '--builder=tsc', '--builder=rspack --bundle-dependencies'],
});
