import { type ComponentProps, type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import { Check, Copy, LoaderCircle, type IconComponent } from './icons.js';
import { toast } from './toasts.js';

interface Appearance {
  readonly variant?: 'default' | 'primary' | 'danger' | 'ghost' | undefined;
  readonly small?: boolean | undefined;
  /** A button with only an icon needs an `aria-label`. */
  readonly icon?: IconComponent | undefined;
  readonly children?: ReactNode;
}

/** A button that runs an action always passes `busy`, and then ignores the second click of a double click. */
export type ButtonProps = Appearance & ComponentProps<'button'> & { readonly busy?: boolean };

function classOf({ variant = 'default', small, children }: Appearance): string {
  return `button ${variant}${small ? ' small' : ''}${children === undefined ? ' icon-only' : ''}`;
}

export function Button(props: ButtonProps): ReactNode {
  const { variant: _variant, small: _small, icon: Icon, busy, className = '', children, ...rest } = props;
  return (
    <button
      type="button"
      title={rest['aria-label']}
      {...rest}
      className={`${classOf(props)} ${className}`}
      disabled={busy === true || rest.disabled}
      onClick={(event) => (busy !== undefined && event.detail > 1 ? event.preventDefault() : rest.onClick?.(event))}
    >
      {busy ? <LoaderCircle className="spin" /> : Icon && <Icon />}
      {children}
    </button>
  );
}

/** A link to another screen that looks like a button. */
export function ButtonLink(props: Appearance & { readonly href: string }): ReactNode {
  const { icon: Icon, href, children } = props;
  return (
    <Link href={href} className={classOf(props)}>
      {Icon && <Icon />}
      {children}
    </Link>
  );
}

export function CopyButton({ text, label = 'Copy' }: { readonly text: string; readonly label?: string }): ReactNode {
  const [isCopied, setCopied] = useState(false);
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(text);
      setCopied(true);
      setTimeout(() => setCopied(false), 1_500);
    } catch {
      toast('The browser denied access to the clipboard. Select the text and copy it instead.', 'danger');
    }
  };
  return <Button variant="ghost" small icon={isCopied ? Check : Copy} aria-label={label} onClick={() => void copy()} />;
}
