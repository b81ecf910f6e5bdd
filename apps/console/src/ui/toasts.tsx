import { type ReactNode, useEffect, useRef } from 'react';
import { CircleAlert, CircleCheck, X } from './icons.js';
import { createStore } from './store.js';

interface Toast {
  readonly id: number;
  readonly text: string;
  readonly tone: 'success' | 'danger';
}

const TOASTS_MAX = 4;
const VISIBLE_MS = { success: 5_000, danger: 12_000 };
const toasts = createStore<readonly Toast[]>([]);
let nextId = 0;

/** Shows a short message in the corner of the window. */
export function toast(text: string, tone: Toast['tone'] = 'success'): void {
  const id = nextId++;
  toasts.set([...toasts.get(), { id, text, tone }].slice(-TOASTS_MAX));
  setTimeout(() => dismiss(id), VISIBLE_MS[tone]);
}

function dismiss(id: number): void {
  toasts.set(toasts.get().filter((other) => other.id !== id));
}

export function Toasts(): ReactNode {
  const shown = toasts.use();
  const element = useRef<HTMLDivElement>(null);
  useEffect(() => {
    // Reopening the popover moves it above any open dialog.
    element.current?.togglePopover(false);
    element.current?.togglePopover(true);
  }, [shown]);
  return (
    <div className="toasts" popover="manual" ref={element} aria-live="polite">
      {shown.map(({ id, text, tone }) => (
        <div key={id} className={`toast tone-${tone}`} role={tone === 'danger' ? 'alert' : 'status'}>
          {tone === 'danger' ? <CircleAlert /> : <CircleCheck />}
          <span>{text}</span>
          <button
            type="button"
            className="button ghost small icon-only"
            aria-label="Dismiss"
            onClick={() => dismiss(id)}
          >
            <X />
          </button>
        </div>
      ))}
    </div>
  );
}
