// Creates applications from the build, on a Nest whose sources have each match of a pattern renamed.
import { registerHooks } from 'node:module';

const [pattern, withPostgres] = [new RegExp(process.argv[2], 'g'), process.argv[3] !== 'without-postgres'];
const isNest = (url = '') => url.includes('/node_modules/@nestjs/');
const seen = { isRenamed: false, importsLoader: false };
registerHooks({
  resolve(specifier, context, next) {
    if (!specifier.includes('instance-loader') || isNest(context.parentURL)) return next(specifier, context);
    seen.importsLoader = true;
    const moved = specifier.replace(pattern, '$&Renamed');
    seen.isRenamed ||= moved !== specifier;
    return next(moved, context);
  },
  load(url, context, next) {
    const loaded = next(url, context);
    if (!isNest(url) || loaded.format !== 'module' || pattern.source === 'instance-loader') return loaded;
    const original = Buffer.from(loaded.source).toString();
    const source = original.replace(pattern, '$&Renamed');
    seen.isRenamed ||= source !== original;
    return { ...loaded, source };
  },
});

await import('reflect-metadata');
const { NestFactory } = await import('@nestjs/core');
const { TrunklineModule } = await import('trunkline');
const { memory } = await import('trunkline/memory');

async function create(options, providers, settings) {
  const useFactory = async () => ({ service: 'shop', engine: memory(), metrics: false, ...options });
  const root = { module: class App {}, imports: [TrunklineModule.forRootAsync({ useFactory })], providers };
  const { FastifyAdapter } = await import('@nestjs/platform-fastify');
  return await NestFactory.create(root, new FastifyAdapter(), { logger: false, abortOnError: false, ...settings });
}

if (withPostgres) {
  const { PostgresInbox, postgresOutbox } = await import('trunkline/postgres');
  const outbox = postgresOutbox({ current: () => undefined, transaction: (run) => run() });
  const injected = { provide: 'injected', inject: [PostgresInbox], useFactory: (inbox) => inbox };
  seen.provides = (await create({ outbox }, [injected])).get('injected') instanceof PostgresInbox;
  seen.keepsOwn = (await create({}, [injected, { provide: PostgresInbox, useValue: 'own' }])).get('injected') === 'own';
  await create({ outbox }, [injected], { preview: true });
  // Only the patch can remove the providers of a bus without the option.
  seen.isPatched = await create({}, [injected]).then(
    () => false,
    () => true,
  );
} else await create({}, []);
console.log(JSON.stringify(seen));
process.exit(0);
