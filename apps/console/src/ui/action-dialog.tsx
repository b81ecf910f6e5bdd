import { type ReactNode, useState } from 'react';
import { useAction } from '../api/actions.js';
import { useReadOnly } from '../api/queries.js';
import { Button, type ButtonProps } from './button.js';
import { ConfirmDialog } from './dialogs.js';

interface DialogButtonProps extends Omit<ButtonProps, 'onClick'> {
  readonly dialog: (close: () => void) => ReactNode;
}

/** Opens the form of an action. It is disabled in read-only mode. */
export function DialogButton({ dialog, ...button }: DialogButtonProps): ReactNode {
  const [isOpen, setOpen] = useState(false);
  const isReadOnly = useReadOnly();
  return (
    <>
      <Button
        {...button}
        {...(isReadOnly && { disabled: true, title: 'The console is read-only' })}
        onClick={() => setOpen(true)}
      />
      {isOpen && dialog(() => setOpen(false))}
    </>
  );
}

interface ActionDialogProps<Result> {
  readonly title: string;
  readonly confirmLabel: string;
  /** The action's path under `/api`. */
  readonly path: string;
  readonly body: object;
  readonly success: string | ((result: Result) => string);
  /** The labels of the form's fields, by the names that the server's errors use for them. */
  readonly labels?: Readonly<Record<string, string>>;
  readonly disabled?: boolean;
  readonly wide?: boolean;
  readonly onClose: () => void;
  readonly children: ReactNode;
}

/** A form that posts its body, also on Enter. After an error it stays open, with what the user typed. */
export function ActionDialog<Result = unknown>({
  path,
  body,
  success,
  labels,
  children,
  ...dialog
}: ActionDialogProps<Result>): ReactNode {
  const action = useAction<object, Result>(path, { success, inlineError: true });
  const confirm = async (): Promise<void> => {
    if ((await action.run({ ...body, confirm: true })) !== undefined) dialog.onClose();
  };
  return (
    <ConfirmDialog
      {...dialog}
      variant="primary"
      busy={action.isPending}
      error={action.error && labels ? withLabels(action.error, labels) : action.error}
      onConfirm={() => void confirm()}
    >
      <form
        className="stack"
        onSubmit={(event) => {
          event.preventDefault();
          void confirm();
        }}
      >
        {children}
        {/* Enter submits a form with several fields only if it has an enabled submit button. */}
        <button hidden disabled={dialog.disabled === true || action.isPending} />
      </form>
    </ConfirmDialog>
  );
}

/** Turns `mail.workers: rate.count must be…, got string` into `“Rate: jobs” must be….` */
function withLabels({ message }: Error, labels: Readonly<Record<string, string>>): Error {
  const sentence = message.replace(/^\S+\.workers: /, '').replace(/, got \S+$/, '.');
  return new Error(
    sentence.replaceAll(/[\w.]*\w/g, (word) => (Object.hasOwn(labels, word) ? `“${labels[word]}”` : word)),
  );
}
