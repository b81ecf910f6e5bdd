import { type ReactNode, useState } from 'react';
import { useAction } from '../api/actions.js';
import { Button, type ButtonProps } from './button.js';
import { ConfirmDialog } from './dialogs.js';

interface ActionButtonProps<Result> extends Omit<ButtonProps, 'onClick'> {
  /** The action's path under `/api`. */
  readonly path: string;
  readonly body?: object;
  /** Asks first, and then adds `confirm: true` to the body. */
  readonly confirm?: { readonly title: string; readonly text: ReactNode; readonly label: string };
  readonly success?: string | ((result: Result) => string);
  readonly onDone?: (result: Result) => void;
}

/** A button that runs an action. It is disabled in read-only mode. */
export function ActionButton<Result = unknown>(props: ActionButtonProps<Result>): ReactNode {
  const { path, body = {}, confirm, success, onDone, ...button } = props;
  const [isAsking, setAsking] = useState(false);
  const action = useAction<object, Result>(path, { success, inlineError: isAsking });
  const run = async (): Promise<void> => {
    const result = await action.run(confirm ? { ...body, confirm: true } : body);
    if (result === undefined) return;
    setAsking(false);
    onDone?.(result);
  };
  const ask = (): void => {
    action.reset();
    setAsking(true);
  };
  return (
    <>
      <Button
        {...button}
        {...(action.isReadOnly && { disabled: true, title: 'The console is read-only' })}
        busy={action.isPending && !isAsking}
        onClick={confirm ? ask : () => void run()}
      />
      {confirm && isAsking && (
        <ConfirmDialog
          title={confirm.title}
          confirmLabel={confirm.label}
          busy={action.isPending}
          error={action.error}
          onConfirm={() => void run()}
          onClose={() => setAsking(false)}
        >
          {confirm.text}
        </ConfirmDialog>
      )}
    </>
  );
}
