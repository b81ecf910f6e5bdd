import { type LazyModuleLoader, ModuleRef, type ModulesContainer } from '@nestjs/core';
import type { HostModule } from '../discovery/explorer.js';

/** Tracks which modules are fully instantiated. Nest calls no lifecycle hook for a lazy module, so this wraps its loader. */
export class LoadedModules {
  readonly #modules: ModulesContainer;
  /** Modules that a failed load left in the container. */
  readonly #broken = new WeakSet<HostModule>();
  /** Set while loads are in flight: their number, the modules that existed before them, and their results so far. */
  #loads: { count: number; readonly before: ReadonlySet<HostModule>; readonly results: Set<unknown> } | undefined;

  /** `onLoaded` is called when the last load in flight has ended. That load waits for it, and rejects if it rejects. */
  constructor(modules: ModulesContainer, loader: LazyModuleLoader, onLoaded: () => Promise<void>) {
    this.#modules = modules;
    const load = loader.load.bind(loader);
    loader.load = async (...args) => {
      const loads = (this.#loads ??= { count: 0, before: new Set(this.all()), results: new Set() });
      loads.count += 1;
      try {
        const result = await load(...args);
        loads.results.add(result);
        return result;
      } finally {
        loads.count -= 1;
        if (loads.count === 0) {
          this.#loads = undefined;
          this.#markBroken(loads.before, loads.results);
          await onLoaded();
        }
      }
    };
  }

  all(): HostModule[] {
    return [...(this.#loads?.before ?? this.#modules.values())].filter((module) => !this.#broken.has(module));
  }

  #markBroken(before: ReadonlySet<HostModule>, results: ReadonlySet<unknown>): void {
    const added = [...this.#modules.values()].filter((module) => !before.has(module));
    const loaded = new Set(added.filter((module) => results.has(module.getProviderByKey(ModuleRef).instance)));
    for (const module of loaded) for (const imported of module.imports) loaded.add(imported);
    for (const module of added) {
      if (loaded.has(module)) this.#broken.delete(module);
      else this.#broken.add(module);
    }
  }
}
