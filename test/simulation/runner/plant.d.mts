import type { Change } from '../mutants/index.mjs';

export function plant(text: string, file: string, changes: readonly Change[]): string;
