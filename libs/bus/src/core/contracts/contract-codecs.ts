import type { Codec } from './codec.js';
import { type Contract, isTracked } from './contract.js';
import { kindsOf } from './job-kinds.js';

type AnyCodec = Codec<unknown, never>;

/** The codecs with which a sender or caller encodes. */
export function senderCodecs(contract: Contract): readonly AnyCodec[] {
  if ('codec' in contract) return [contract.codec];
  return contract.kind === 'upload' ? [contract.request, contract.part] : [contract.request];
}

/** The codecs with which a responder or worker encodes. */
export function handlerCodecs(contract: Contract): readonly AnyCodec[] {
  if (contract.kind === 'stream') return [contract.item];
  if ('reply' in contract) return [contract.reply];
  return isTracked(contract) ? [contract.result, contract.output].filter((codec) => codec !== undefined) : [];
}

/** The first problem that a codec of these contracts reports. */
export function codecProblem(contracts: readonly Contract[]): string | undefined {
  for (const contract of contracts.flatMap((each) => [each, ...kindsOf(each).values()])) {
    for (const codec of [...senderCodecs(contract), ...handlerCodecs(contract)]) {
      const problem = codec.problem?.();
      if (problem !== undefined) return problem;
    }
  }
  return undefined;
}
