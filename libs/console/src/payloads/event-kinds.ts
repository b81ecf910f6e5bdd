import { type AnnouncedCodec, type AnnouncedContract, type MessageHeaders, eventKindIn } from '@trunkline/bus/engine';

export function kindHeaderOf({ settings: { kindHeader } }: AnnouncedContract): string | undefined {
  return typeof kindHeader === 'string' ? kindHeader : undefined;
}

/** The kind of an event, or of its dead letter. */
export function eventKindOf(headers: MessageHeaders, contract: AnnouncedContract | undefined): string | undefined {
  return eventKindIn(headers, contract && { name: contract.name, kindHeader: kindHeaderOf(contract) });
}

/** Undefined unless a service has announced this kind of event. */
export function codecOfKind(
  contract: AnnouncedContract | undefined,
  kind: string | undefined,
): AnnouncedCodec | undefined {
  return contract?.eventKinds?.find(({ name }) => name === kind)?.payload;
}
