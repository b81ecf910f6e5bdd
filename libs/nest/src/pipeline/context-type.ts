/** The value of `ExecutionContext.getType()` for a handler. */
export const CONTEXT_TYPE = 'trunkline';
