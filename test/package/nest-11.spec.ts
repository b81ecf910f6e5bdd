import { describeNestApp } from './nest-app.js';

describeNestApp('Nest 11, CommonJS, Express, TypeScript 5 and Jest', {
  cli: '11.0.24',
  newFlags: ['--strict'],
  platform: 'Express',
  packages: ['@nestjs/microservices@11', 'class-validator@0.14', 'ioredis@5', '@swc/cli@0.7', '@swc/core@1.16.18'],
  builds: ['--builder=swc', '--builder=webpack', '--builder=tsc'],
});
