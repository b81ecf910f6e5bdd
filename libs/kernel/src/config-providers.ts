/** Whether a value has a placeholder for one of Kafka's config providers, such as `${env:PASSWORD}`. */
export function hasProviderPlaceholder(value: string): boolean {
  return /\$\{[^}:]+:[^}]*\}/.test(value);
}
