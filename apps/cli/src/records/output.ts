import { utf8 } from '@trunkline/kernel';
import { type ContractsOption, messageConverter } from '../contracts/payloads.js';
import { UsageError } from '../core/errors.js';
import { prettyJson } from '../core/json.js';
import { payloadText, textOf } from '../core/payload.js';
import type { Printer } from '../core/printer.js';
import { escapeControls } from '../core/table.js';
import { exportRecord } from './export-format.js';
import { type ReadRecord, type RecordStyle, formatRecord, toRecordView } from './format.js';
import { type Template, renderTemplate } from './template.js';

export interface OutputOptions extends RecordStyle, ContractsOption {
  readonly valueOnly?: boolean;
  readonly format?: Template;
  readonly export?: boolean;
}

/** Resolves once the record has been written to standard output. */
export type PrintRecord = (record: ReadRecord) => Promise<void>;

const VALUE_ONLY: Template = [({ value }) => value, utf8('\n')];

/** Creates the function that prints records in the format that the options select. */
export async function recordPrinter(print: Printer, topic: string, options: OutputOptions): Promise<PrintRecord> {
  if (options.export === true) return (record) => print.write(`${exportRecord(record)}\n`);
  const template = options.valueOnly === true ? VALUE_ONLY : options.format;
  if (template !== undefined && print.isJson) {
    throw new UsageError(`${options.valueOnly ? '--value-only' : '--format'} cannot be used with --output json`);
  }
  const converter = await messageConverter(topic, options);
  // A pipe or a file gets the exact bytes. A terminal must not interpret control characters from a message.
  const escape = (field: Uint8Array): Uint8Array =>
    print.isTerminal ? utf8(escapeControls(payloadText(field) ?? '', true)) : field;
  const explained = new Set<string>();
  return ({ partition, offset, timestampMs, key, value: payload, headers, hidden }) => {
    const warn = (problem: string): void => print.note(`${partition}/${offset}: ${problem}`);
    const value = converter?.display(payload, headers, warn) ?? payload;
    const record = { topic, partition, offset, timestampMs, key, value, headers, hidden };
    if (template === undefined) {
      const shown = toRecordView(record);
      return print.item(shown, () => formatRecord(shown, options));
    }
    if (hidden !== undefined) {
      // A template would print a hidden value like an empty one, and a program would take that for data.
      if (!explained.has(hidden)) print.note(`skipping ${partition}/${offset} and others like it: ${hidden}`);
      explained.add(hidden);
      return Promise.resolve();
    }
    const text = options.pretty === true && value !== null ? textOf(value) : undefined;
    const indented = text === undefined ? record : { ...record, value: utf8(prettyJson(text)) };
    return print.write(renderTemplate(template, indented, escape));
  };
}
