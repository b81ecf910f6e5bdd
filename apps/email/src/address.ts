import { IS_EMAIL, ValidateBy, type ValidationOptions, buildMessage, isEmail } from 'class-validator';

/**
 * Whether a value is an e-mail address. Unpaired surrogates, which JSON can contain, are checked first because
 * `isEmail` throws on them.
 */
export function isValidAddress(value: unknown): value is string {
  return typeof value === 'string' && !/\p{Surrogate}/u.test(value) && isEmail(value);
}

/** Like `@IsEmail()`, with its name and its message, but never throws. */
export function IsAddress(options?: ValidationOptions): PropertyDecorator {
  const defaultMessage = buildMessage((each) => `${each}$property must be an email`, options);
  return ValidateBy({ name: IS_EMAIL, validator: { validate: isValidAddress, defaultMessage } }, options);
}
