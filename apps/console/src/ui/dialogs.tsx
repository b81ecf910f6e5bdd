import { type ReactNode, useId, useLayoutEffect, useRef } from 'react';
import { createPortal } from 'react-dom';
import { Button } from './button.js';
import { X } from './icons.js';
import { Notice } from './indicators.js';

interface DialogProps {
  readonly title: ReactNode;
  /** Default: true, for a dialog that is rendered only while it is open. */
  readonly open?: boolean;
  readonly onClose: () => void;
  readonly footer?: ReactNode;
  readonly wide?: boolean;
  readonly children?: ReactNode;
}

/** The native element traps the focus, closes on Escape and returns the focus afterwards. */
function Modal({ kind, title, onClose, footer, wide, children }: DialogProps & { readonly kind: string }): ReactNode {
  const element = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  useLayoutEffect(() => {
    const dialog = element.current!;
    dialog.showModal();
    (dialog.querySelector<HTMLElement>('[data-autofocus]') ?? dialog).focus();
    return () => dialog.close();
  }, []);
  return createPortal(
    <dialog
      ref={element}
      className={wide ? `${kind} wide` : kind}
      tabIndex={-1}
      aria-labelledby={titleId}
      onCancel={(event) => {
        event.preventDefault();
        event.stopPropagation();
        onClose();
      }}
      // The second click of a double click on the button that opened the dialog lands on the backdrop.
      onMouseDown={({ target, currentTarget, detail }) => target === currentTarget && detail < 2 && onClose()}
      onClick={(event) => event.stopPropagation()} // React would pass it on to a table row that renders the dialog.
    >
      <header>
        <h2 id={titleId}>{title}</h2>
        <Button variant="ghost" small icon={X} aria-label="Close" onClick={onClose} />
      </header>
      <div className="dialog-body stack">{children}</div>
      {footer && <footer>{footer}</footer>}
    </dialog>,
    document.body,
  );
}

export function Dialog(props: DialogProps): ReactNode {
  return props.open === false ? null : <Modal kind="dialog" {...props} />;
}

/** A panel at the right edge of the window, for the details of a row or for a form. */
export function Drawer(props: DialogProps): ReactNode {
  return props.open === false ? null : <Modal kind="drawer" {...props} />;
}

interface ConfirmDialogProps extends Omit<DialogProps, 'footer'> {
  readonly confirmLabel: string;
  readonly variant?: 'danger' | 'primary';
  readonly busy?: boolean;
  readonly disabled?: boolean;
  readonly error?: Error | null;
  readonly onConfirm: () => void;
}

/** Asks before a destructive action. The focus starts on the button that changes nothing. */
export function ConfirmDialog(props: ConfirmDialogProps): ReactNode {
  const { confirmLabel, variant = 'danger', busy = false, disabled, error, onConfirm, children, ...dialog } = props;
  const footer = (
    <>
      <Button data-autofocus onClick={dialog.onClose}>
        Go back
      </Button>
      <Button variant={variant} className="solid" busy={busy} disabled={disabled} onClick={onConfirm}>
        {confirmLabel}
      </Button>
    </>
  );
  return (
    <Dialog {...dialog} footer={footer}>
      {typeof children === 'string' ? <p>{children}</p> : children}
      {error && <Notice tone="danger">{error.message}</Notice>}
    </Dialog>
  );
}
