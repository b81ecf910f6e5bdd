// Bundled with each version, so that one test can call the engines of both.
export { redis } from '@trunkline/engine-redis';
