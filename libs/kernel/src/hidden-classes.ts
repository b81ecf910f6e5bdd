const retained: object[] = [];

/**
 * Keeps an instance of a class alive whose other instances are all short-lived. A full garbage collection frees a hidden
 * class that has no instances, and V8 then discards the optimized code of every function that has used one.
 *
 * A field that later holds numbers beyond 32-bit integers must start as `NaN`, or the class gets another hidden class.
 */
export function retainHiddenClass<Instance extends object>(instance: Instance): Instance {
  retained.push(instance);
  return instance;
}
