/**
 * Methods that can be called without a check, although an assigned value need not declare them. In 0.3.0 `topic()`
 * returned a plain `Topic`, so programs assign one to a variable whose type is inferred from it.
 *
 * The compiler does not add `undefined` to a mapped optional member whose type mentions `void`. That also holds when a
 * program maps it again, as `Readonly` and `Pick` do.
 */
export type OptionalInAssignments<Methods> = {
  [Name in keyof Partial<Methods>]: Methods[Name] | (Methods[Name] & void);
};
