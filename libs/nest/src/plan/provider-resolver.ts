import type { HostModule, InstanceWrapper } from '../discovery/explorer.js';

/** The description of the symbol under which `@nestjs/config` merges the results of `load` into its service. */
const CONFIG_LOADER = 'CONFIGURATION_LOADER';

/**
 * Instantiates single providers of an application that Nest has loaded in preview mode, with their dependencies and
 * nothing else. A preview resolves every dependency, but calls no constructor, factory or hook.
 */
export class ProviderResolver {
  readonly #instances = new Map<InstanceWrapper, Promise<unknown>>();

  override(wrapper: InstanceWrapper, instance: unknown): void {
    this.#instances.set(wrapper, Promise.resolve(instance));
  }

  /** No provider depends on these loaders, although `ConfigService` lacks their values until they have run. */
  async loadConfiguration(modules: readonly HostModule[]): Promise<void> {
    for (const [token, wrapper] of modules.flatMap(({ providers }) => [...providers])) {
      if (typeof token === 'symbol' && token.description === CONFIG_LOADER) await this.resolve(wrapper);
    }
  }

  resolve(wrapper: InstanceWrapper, path: readonly InstanceWrapper[] = []): Promise<unknown> {
    // As with `forwardRef`, a cycle gets the provider's placeholder.
    if (path.includes(wrapper)) return Promise.resolve(wrapper.instance);
    return this.#instances.getOrInsertComputed(wrapper, () => this.#instantiate(wrapper, [...path, wrapper]));
  }

  async #instantiate(wrapper: InstanceWrapper, path: readonly InstanceWrapper[]): Promise<unknown> {
    const { metatype } = wrapper;
    if (typeof metatype !== 'function') return await wrapper.instance;
    const args: unknown[] = [];
    // An optional dependency that does not exist is a hole in the array.
    const dependencies: readonly (InstanceWrapper | undefined)[] = wrapper.getCtorMetadata() ?? [];
    for (const dependency of dependencies) args.push(dependency && (await this.resolve(dependency, path)));
    if (wrapper.isFactory) return await Reflect.apply(metatype, undefined, args);
    const instance: object = Reflect.construct(metatype, args);
    for (const { key, wrapper: dependency } of wrapper.getPropertiesMetadata() ?? []) {
      Reflect.set(instance, key, await this.resolve(dependency, path));
    }
    return instance;
  }
}
