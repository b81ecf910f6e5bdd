/**
 * Methods that can be called without a check, although an assigned value need not declare them. In 0.3.0 `topic()`
 * returned a plain `Topic`, so programs assign one to a variable whose type is inferred from it.
 *
 * The compiler does not add `undefined` to a mapped optional member whose type mentions `void`. The intersection with
 * `object` then removes that `void`.
 */
export type OptionalInAssignments<Methods> = {
  [Name in keyof Partial<Methods>]: Methods[Name] | (Methods[Name] & void);
} & { [Name in keyof Methods]?: Methods[Name] & object };
