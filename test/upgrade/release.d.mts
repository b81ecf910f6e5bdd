// The part of release.mjs that TypeScript tests use.
export const FIRST_RELEASE: string;
export const SECOND_RELEASE: string;
export function whyUnavailable(commit?: string): string | undefined;

export class SourceTree {
  static current(): SourceTree;
  static released(commit?: string): SourceTree;
  bundle(entry: string): Promise<string>;
  close(): void;
}
