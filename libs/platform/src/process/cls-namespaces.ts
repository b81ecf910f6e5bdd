/** A namespace of cls-hooked or continuation-local-storage. Both list theirs in `process.namespaces`. */
interface Namespace {
  enter(context: object): void;
  exit(context: object): void;
}

/**
 * Calls `run` with an empty context in every namespace of cls-hooked, where typeorm-transactional and Sequelize keep the
 * current transaction. Unlike `AsyncLocalStorage`, it keeps the caller's context inside an `AsyncResource` that has none.
 */
export function inEmptyNamespaces<Input, Output>(run: (input: Input) => Output, input: Input): Output {
  const { namespaces } = process as { readonly namespaces?: Readonly<Record<string, unknown>> };
  if (!namespaces) return run(input);
  const entered = Object.values(namespaces)
    .filter(isNamespace)
    .map((namespace) => ({ namespace, context: {} }));
  for (const { namespace, context } of entered) namespace.enter(context);
  try {
    return run(input);
  } finally {
    for (const { namespace, context } of entered) namespace.exit(context);
  }
}

/** A namespace that was destroyed is null. */
function isNamespace(value: unknown): value is Namespace {
  const candidate = value as Partial<Namespace> | null | undefined;
  return typeof candidate?.enter === 'function' && typeof candidate.exit === 'function';
}
