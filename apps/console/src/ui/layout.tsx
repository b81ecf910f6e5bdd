import { Fragment, type ReactNode, useEffect, useId } from 'react';
import { Link } from 'wouter';
import { ChevronRight } from './icons.js';

interface PageProps {
  readonly title: string;
  readonly description?: ReactNode;
  /** Links to the screens above this one. */
  readonly parents?: readonly { readonly label: string; readonly href: string }[];
  /** Shown next to the title. */
  readonly badge?: ReactNode;
  readonly actions?: ReactNode;
  readonly children?: ReactNode;
}

/** The frame of a screen. Its children are stacked with even spacing. */
export function Page({ title, description, parents = [], badge, actions, children }: PageProps): ReactNode {
  useEffect(() => {
    document.title = `${title} · Trunkline`;
  }, [title]);
  return (
    <div className="page">
      <header className="page-header">
        <div className="page-heading">
          {parents.length > 0 && (
            <nav className="breadcrumbs" aria-label="Breadcrumb">
              {parents.map(({ label, href }) => (
                <Fragment key={href}>
                  <Link href={href}>{label}</Link>
                  <ChevronRight />
                </Fragment>
              ))}
            </nav>
          )}
          <div className="row">
            <h1>{title}</h1>
            {badge}
          </div>
          {description && <p className="muted">{description}</p>}
        </div>
        {actions && <div className="row">{actions}</div>}
      </header>
      {children}
    </div>
  );
}

interface CardProps {
  readonly title?: ReactNode;
  readonly description?: ReactNode;
  readonly actions?: ReactNode;
  /** Removes the padding, for a table or a list that reaches the card's edges. */
  readonly flush?: boolean;
  readonly className?: string;
  readonly children?: ReactNode;
}

/** A section of a screen. With a title it is a region that has the title as its name. */
export function Card({ title, description, actions, flush = false, className = '', children }: CardProps): ReactNode {
  const titleId = useId();
  return (
    <section className={`card ${className}`} aria-labelledby={title ? titleId : undefined}>
      {(title || actions) && (
        <header className="card-header">
          <div>
            {title && <h2 id={titleId}>{title}</h2>}
            {description && <p className="muted small">{description}</p>}
          </div>
          {actions && <div className="row">{actions}</div>}
        </header>
      )}
      <div className={flush ? 'card-body flush' : 'card-body'}>{children}</div>
    </section>
  );
}

/** A wrapping row of filters and buttons. */
export function Toolbar({ children }: { readonly children: ReactNode }): ReactNode {
  return <div className="toolbar">{children}</div>;
}

type Fact = readonly [label: string, value: ReactNode];

/** A list of labelled values. Items without a value are left out. */
export function Facts({ items }: { readonly items: readonly Fact[] }): ReactNode {
  return (
    <dl className="facts">
      {items.map(([label, value], index) =>
        value === undefined || value === null || value === false ? null : (
          <Fragment key={index}>
            <dt>{label}</dt>
            <dd>{value}</dd>
          </Fragment>
        ),
      )}
    </dl>
  );
}
