import type { AttachFrame } from '../frames.js';
import { CALL_LIMITS } from '../limits.js';
import { BatchReader, MalformedBatchError } from './batch-reader.js';
import type { BatchWriter } from './batch-writer.js';
import { BATCH_LIMITS, type FrameToBroker, KINDS, RESPONDER_STATES } from './format.js';

const { idLengthMax, slotsMax } = CALL_LIMITS;

/** The size of a frame's key, body or list of ids. */
export function payloadBytesOf(frame: FrameToBroker): number {
  if (frame.kind === 'request') return frame.body.length + (frame.key?.length ?? 0);
  if (frame.kind === 'reply') return frame.body?.length ?? 0;
  return frame.kind === 'attach' ? frame.running.length * (idLengthMax + 2) : 0;
}

export function writeToBroker(writer: BatchWriter, frame: FrameToBroker): void {
  writer.startFrame(KINDS[frame.kind], payloadBytesOf(frame));
  writer.text(frame.call);
  if ('id' in frame) writer.text(frame.id);
  if (frame.kind === 'request') {
    writer.optionalBytes(frame.key);
    writer.integer(frame.remainingMs);
    writer.text(frame.parent);
    writer.integer(Number(frame.isResent));
    writer.bytes(frame.body);
  } else if (frame.kind === 'reply') writer.optionalBytes(frame.body);
  else if (frame.kind === 'find') writer.integer(frame.remainingMs);
  else if (frame.kind === 'decline') writer.integer(Number(frame.hasStarted));
  else if (frame.kind === 'attach') writeAttach(writer, frame);
}

/**
 * Decodes a batch without its size prefix. Keys and bodies are views of it.
 *
 * @throws {MalformedBatchError}
 */
export function readToBroker(batch: Uint8Array): FrameToBroker[] {
  const reader = new BatchReader(batch);
  const frames: FrameToBroker[] = [];
  while (!reader.isAtEnd) {
    if (frames.length === BATCH_LIMITS.framesMax) throw new MalformedBatchError('it has too many frames');
    frames.push(readFrame(reader));
  }
  return frames;
}

function readFrame(reader: BatchReader): FrameToBroker {
  const kind = reader.integer();
  const call = reader.name(BATCH_LIMITS.callLengthMax);
  switch (kind) {
    case KINDS.request:
      return {
        kind: 'request',
        call,
        id: reader.text(idLengthMax),
        key: reader.optionalBytes(),
        remainingMs: reader.integer(),
        parent: reader.text(idLengthMax),
        isResent: reader.flag(),
        body: reader.bytes(),
      };
    case KINDS.reply:
      return { kind: 'reply', call, id: reader.text(idLengthMax), body: reader.optionalBytes() };
    case KINDS.find:
      return { kind: 'find', call, id: reader.text(idLengthMax), remainingMs: reader.integer() };
    case KINDS.cancel:
      return { kind: 'cancel', call, id: reader.text(idLengthMax) };
    case KINDS.claim:
      return { kind: 'claim', call, id: reader.text(idLengthMax) };
    case KINDS.oversized:
      return { kind: 'oversized', call, id: reader.text(idLengthMax) };
    case KINDS.decline:
      return { kind: 'decline', call, id: reader.text(idLengthMax), hasStarted: reader.flag() };
    case KINDS.attach:
      return readAttach(reader, call);
    case KINDS.check:
      return { kind: 'check', call };
    case KINDS.detach:
      return { kind: 'detach', call };
    case KINDS.open:
      return { kind: 'open', call };
    case KINDS.close:
      return { kind: 'close', call };
    default:
      throw new MalformedBatchError(`a client cannot send a frame of kind ${kind}`);
  }
}

function writeAttach(writer: BatchWriter, { slots, state, isResumed, running }: AttachFrame): void {
  const reported = running.slice(0, BATCH_LIMITS.runningMax);
  writer.integer(Math.min(slots, slotsMax));
  writer.integer(RESPONDER_STATES.indexOf(state));
  writer.integer(Number(isResumed));
  writer.integer(reported.length);
  for (const id of reported) writer.text(id);
}

function readAttach(reader: BatchReader, call: string): AttachFrame {
  const slots = reader.integer(slotsMax);
  const state = reader.oneOf(RESPONDER_STATES);
  const isResumed = reader.flag();
  const running: string[] = [];
  for (let left = reader.integer(BATCH_LIMITS.runningMax); left > 0; left--) running.push(reader.text(idLengthMax));
  return { kind: 'attach', call, slots, state, running, isResumed };
}
