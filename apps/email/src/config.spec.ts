import { expect, it } from '@jest/globals';
import { emailConfig } from './config.js';

it.each(['se/cret', '12/cret', '12?cret', '12#cret', 'se%cret'])(
  'says how to write the SMTP password %s, and does not print it',
  (password) => {
    const read = () => emailConfig({ SMTP_URL: `smtps://shop:${password}@mail.example.com:465` });
    expect(read).toThrow(/percent-encode[^]*SMTP_URL/);
    expect(read).not.toThrow('cret');
  },
);

it.each([
  'smtp://[::1]:25',
  'smtps://shop@example.com:se%2Fcret@mail.example.com',
  'smtp://mail.example.com/?requireTLS=true',
  'smtp://mail.example.com?proxy=http://shop:secret@proxy.example.com/',
])('accepts the SMTP_URL %s', (url) => {
  expect(emailConfig({ SMTP_URL: url }).smtpUrl).toBe(url);
});

it.each([
  ['', '', 10],
  ['', '50', 50],
  ['?maxConnections=2', '', 2],
  ['?maxConnections=50', '', 50],
  ['?maxConnections=2', '50', 2],
  ['?maxConnections=50', '2', 2],
  ['?maxConnections=5000', '', 1_000],
  ['?maxConnections=0', '', 10],
  ['?maxConnections=many', '', 10],
])('with the SMTP options "%s" and EMAIL_CONCURRENCY=%s, the concurrency is %i', (options, given, expected) => {
  const { concurrency } = emailConfig({ SMTP_URL: `smtp://mail.example.com${options}`, EMAIL_CONCURRENCY: given });
  expect(concurrency).toBe(expected);
});

it.each(['Shop', 'shop@', 'Shop <shop>', 'Shop <shop@exa mple.com>', '"Shop <shop@example.com>"', 'Shop <>'])(
  'rejects the sender %s',
  (from) => {
    expect(() => emailConfig({ EMAIL_FROM: from })).toThrow(/Name <name@example.com>[^]*EMAIL_FROM/);
  },
);

it.each([
  'shop@example.com',
  'root@localhost',
  'shop@[127.0.0.1]',
  'Bücher <shop@bücher.example>',
  '"Shop, Inc." <shop@example.com>',
  'Shop, Inc. <shop@example.com>',
])('accepts the sender %s', (from) => {
  expect(emailConfig({ EMAIL_FROM: from }).from).toBe(from);
});
