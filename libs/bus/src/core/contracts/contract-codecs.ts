import { TrunklineError } from '../errors/error.js';
import { wrongType } from '../options/input-types.js';
import type { Codec } from './codec.js';
import { type Contract, isTracked } from './contract.js';
import { definedKinds } from './kinds.js';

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

/** Throws `MISUSE` for a value that cannot be a codec. Defining such a contract is harmless, as long as nothing uses it. */
export function checkCodecs(contract: Contract): void {
  const codecs: readonly unknown[] = [...senderCodecs(contract), ...handlerCodecs(contract)];
  for (const codec of codecs) {
    if (codec === undefined) {
      const advice = 'the usual cause is a circular import, so move it to a file that imports no contracts';
      throw new TrunklineError('MISUSE', `${contract.name}: a codec is undefined; ${advice}`);
    }
    if (!('encode' in Object(codec) || 'decode' in Object(codec)))
      throw wrongType(`${contract.name}: a codec`, 'the result of a call such as json() or dto(Class)', codec);
  }
}

/** The problems that the codecs of these contracts report. */
export function codecProblems(contracts: readonly Contract[]): (string | undefined)[] {
  return contracts
    .flatMap((each) => [each, ...definedKinds(each).values()])
    .flatMap((contract) => [...senderCodecs(contract), ...handlerCodecs(contract)])
    .map((codec) => codec.problem?.());
}
