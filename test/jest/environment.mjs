import { setFlagsFromString } from 'node:v8';
import { constants, createContext } from 'node:vm';
import { TestEnvironment } from 'jest-environment-node';
import './code-cache.mjs';

// V8's compilation cache keeps the modules of every finished spec file, and never has a hit because each file compiles
// them again in its own context. With the cache, a worker grows to gigabytes and one full collection takes seconds.
setFlagsFromString('--no-compilation-cache');

/**
 * Jest's Node environment with an ordinary global object.
 *
 * Jest's own global object is contextified: every read of `Math`, `Map` or `Uint8Array` goes through a native interceptor
 * and a proxy, which V8 cannot optimize. That makes codecs and simulations several times slower than in production.
 * Each spec file still gets a context and a module registry of its own.
 */
export default class PlainGlobalEnvironment extends TestEnvironment {
  constructor(config, context) {
    super(config, context);
    const global = createContext(constants.DONT_CONTEXTIFY);
    copyGlobals(this.global, global);
    global.Error.stackTraceLimit = this.global.Error.stackTraceLimit;
    this.context = global;
    this.global = global;
    // Mocks and fake timers are bound to the global object that they were created with.
    this.moduleMocker = new this.moduleMocker.constructor(global);
    this.fakeTimersModern = new this.fakeTimersModern.constructor({ config: config.projectConfig, global });
    this.fakeTimers = null; // Legacy fake timers are not supported.
  }
}

/** Copies the globals of Node and Jest. The target keeps its own JavaScript built-ins, except those shared with Node. */
function copyGlobals(source, target) {
  for (const key of Reflect.ownKeys(source)) {
    if (Object.hasOwn(target, key)) continue;
    const descriptor = Object.getOwnPropertyDescriptor(source, key);
    Object.defineProperty(target, key, 'value' in descriptor ? descriptor : lazyGlobal(source, target, key));
  }
  Object.assign(target, { global: target, ArrayBuffer, Uint8Array });
}

/** Node loads globals such as `fetch` on first use. After that they are plain properties. */
function lazyGlobal(source, target, key) {
  const set = (value) => Object.defineProperty(target, key, { value, configurable: true, writable: true });
  return { configurable: true, set, get: () => set(source[key])[key] };
}
