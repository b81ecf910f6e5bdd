import 'reflect-metadata';
import { expect, it } from '@jest/globals';
import { validateSync } from 'class-validator';
import { SendEmailRequest } from './emails.controller.js';
import { SendNewsletter, UploadNewsletter } from './newsletters.dto.js';

const VALID = { id: 'a..b', subject: ' Bells', text: 'Ding.', to: 'ada@a.example', recipients: ['ada@a.example'] };
const errorsOf = (type: new () => object, fields: object) =>
  validateSync(Object.assign(new type(), VALID, fields)).flatMap(({ constraints = {} }) => Object.values(constraints));

it.each([SendNewsletter, UploadNewsletter])('%p rejects an id that no URL could cancel', (type) => {
  for (const id of ['.', '..']) expect(errorsOf(type, { id })).toEqual([expect.stringContaining('id must not be')]);
});

it.each([SendNewsletter, UploadNewsletter, SendEmailRequest])('%p rejects a blank subject', (type) => {
  expect(errorsOf(type, { subject: ' \t\u00a0' })).toEqual([expect.stringContaining('not blank')]);
});
