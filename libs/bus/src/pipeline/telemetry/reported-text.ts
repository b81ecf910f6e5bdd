const MAX_LENGTH = 500;
const URL_CREDENTIALS = /(:\/\/)[^\s/]*@/g;

/** An error message as telemetry may hold it: short, and without the user and password of a URL. */
export function reportedText(text: string): string {
  const safe = text.slice(0, 8 * MAX_LENGTH).replace(URL_CREDENTIALS, '$1***@');
  return safe.length > MAX_LENGTH ? `${safe.slice(0, MAX_LENGTH - 1)}…` : safe;
}
