import type { ReactNode } from 'react';
import { maskFields, normalName } from '../../../../libs/console/src/payloads/mask-fields.js';
import { Button } from './button.js';
import { createStore } from './store.js';

const MASK = '••••••';
const SECRET_NAME =
  /passw(or)?d|passphrase|secret(?!ar)|credential|(token|authorization|cookie|jwt|cvv|cardnumber)$|(api|access|private)key$|^(pass|pwd|pin|otp)$/;

/** It is not stored, so a reload masks the secrets again. */
const revealed = createStore(false);

function isSecret(name: string): boolean {
  return SECRET_NAME.test(normalName(name));
}

export function hasSecrets(json: string): boolean {
  return maskFields(json, isSecret, MASK) !== json;
}

/** The text of a payload, with its secrets masked until they are revealed. */
export function useMasked(json: string): string {
  return revealed.use() ? json : maskFields(json, isSecret, MASK);
}

export function Masked({ json }: { readonly json: string }): ReactNode {
  return useMasked(json);
}

export function HeaderValue({ name, text }: { readonly name: string; readonly text: string }): ReactNode {
  const isRevealed = revealed.use();
  if (!isSecret(name)) return <Masked json={text} />;
  return (
    <>
      {isRevealed ? text : MASK} <RevealButton />
    </>
  );
}

/** Reveals or hides the secrets of the whole page. */
export function RevealButton(): ReactNode {
  const isRevealed = revealed.use();
  return (
    <Button small onClick={() => revealed.set(!isRevealed)}>
      {isRevealed ? 'Hide secrets' : 'Reveal secrets'}
    </Button>
  );
}
