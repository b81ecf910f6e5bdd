/** The result of checking a folder of vectors. */
export interface FolderResult {
  /** The number of vectors in the folder. */
  readonly count: number;
  readonly differing: readonly { readonly file: string; readonly line: number; readonly why: string }[];
  readonly notes: readonly string[];
}

export interface Libs {
  readonly protocol: typeof import('@trunkline/kafka-protocol');
  readonly kernel: typeof import('@trunkline/kernel');
  readonly records: typeof import('@trunkline/kafka-records');
  readonly varints: typeof import('../../../libs/kafka-records/src/varint.js');
  readonly platform: typeof import('@trunkline/platform');
}

export function checkFolder(folder: string, libs: Libs): FolderResult;

export function isUnusedTable(name: string): boolean;
