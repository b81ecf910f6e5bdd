/** Like Observe's: each provider gets a proxy whose methods run on the original object. */
export const BINDING_INSTRUMENT = {
  instanceDecorator(instance: unknown): unknown {
    if (typeof instance !== 'object' || instance === null || instance instanceof Map) return instance;
    return new Proxy(instance, {
      get(target, name) {
        const member: unknown = Reflect.get(target, name);
        if (typeof member !== 'function' || name === 'constructor') return member;
        const bound = member.bind(target);
        for (const key of Reflect.getMetadataKeys(member))
          Reflect.defineMetadata(key, Reflect.getMetadata(key, member), bound);
        return bound;
      },
    });
  },
};
