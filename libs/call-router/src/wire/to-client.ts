import { CALL_LIMITS } from '../limits.js';
import { BatchReader, MalformedBatchError } from './batch-reader.js';
import type { BatchWriter } from './batch-writer.js';
import { BATCH_LIMITS, DENIALS, type FrameToClient, KINDS, REFUSALS } from './format.js';

const { idLengthMax } = CALL_LIMITS;

/** Writes one frame. Integers are unsigned, so a field that may be -1 is sent as its value plus 1. */
export function writeToClient(writer: BatchWriter, frame: FrameToClient): void {
  writer.startFrame(KINDS[frame.kind], 'body' in frame ? (frame.body?.length ?? 0) : 0);
  writer.text(frame.call);
  if ('id' in frame) writer.text(frame.id);
  if ('owner' in frame) writer.text(frame.owner);
  if (frame.kind === 'deliver') {
    writer.integer(frame.remainingMs);
    writer.integer(Number(frame.isBorrowing));
    writer.bytes(frame.body);
  } else if (frame.kind === 'reply') writer.optionalBytes(frame.body);
  else if (frame.kind === 'refused') writer.integer(REFUSALS.indexOf(frame.reason));
  else if (frame.kind === 'presence') writer.integer(frame.absentMs + 1);
  else if (frame.kind === 'throttle') writer.integer(frame.throttleMs);
  else if (frame.kind === 'denied') {
    writer.integer(DENIALS.indexOf(frame.code));
    writer.text(frame.message);
  } else if (frame.kind === 'closed') {
    writer.integer(frame.errorCode + 1);
    writer.integer(frame.leaderId + 1);
    writer.integer(frame.leaderEpoch + 1);
  }
}

/**
 * Decodes a batch without its size prefix. Bodies are views of it.
 *
 * @throws {MalformedBatchError}
 */
export function readToClient(batch: Uint8Array): FrameToClient[] {
  const reader = new BatchReader(batch);
  const frames: FrameToClient[] = [];
  while (!reader.isAtEnd) {
    if (frames.length === BATCH_LIMITS.framesMax) throw new MalformedBatchError('it has too many frames');
    frames.push(readFrame(reader));
  }
  return frames;
}

function readFrame(reader: BatchReader): FrameToClient {
  const kind = reader.integer();
  const call = reader.name(BATCH_LIMITS.callLengthMax);
  switch (kind) {
    case KINDS.deliver:
      return {
        kind: 'deliver',
        call,
        id: reader.text(idLengthMax),
        owner: reader.name(),
        remainingMs: reader.integer(),
        isBorrowing: reader.flag(),
        body: reader.bytes(),
      };
    case KINDS.reply:
      return { kind: 'reply', call, id: reader.text(idLengthMax), body: reader.optionalBytes() };
    case KINDS.refused:
      return { kind: 'refused', call, id: reader.text(idLengthMax), reason: reader.oneOf(REFUSALS) };
    case KINDS.denied:
      return {
        kind: 'denied',
        call,
        id: reader.text(idLengthMax),
        code: reader.oneOf(DENIALS),
        message: reader.text(),
      };
    case KINDS.probe:
      return { kind: 'probe', call, id: reader.text(idLengthMax), owner: reader.name() };
    case KINDS.abort:
      return { kind: 'abort', call, id: reader.text(idLengthMax), owner: reader.name() };
    case KINDS.presence:
      return { kind: 'presence', call, absentMs: reader.integer() - 1 };
    case KINDS.attached:
      return { kind: 'attached', call };
    case KINDS.opened:
      return { kind: 'opened', call };
    case KINDS.throttle:
      return { kind: 'throttle', call, throttleMs: reader.integer() };
    case KINDS.closed: {
      const errorCode = reader.integer() - 1;
      return { kind: 'closed', call, errorCode, leaderId: reader.integer() - 1, leaderEpoch: reader.integer() - 1 };
    }
    default:
      throw new MalformedBatchError(`a broker cannot send a frame of kind ${kind}`);
  }
}
