import { Observable, type Observer } from 'rxjs';

/** Does what `tap` does. rxjs 7.1, which Nest accepts, does not export its operators from the package root. */
export function tapped(source: Observable<unknown>, listener: Partial<Observer<unknown>>): Observable<unknown> {
  return new Observable((subscriber) =>
    source.subscribe({
      next: (value) => {
        listener.next?.(value);
        subscriber.next(value);
      },
      error: (reason: unknown) => {
        listener.error?.(reason);
        subscriber.error(reason);
      },
      complete: () => {
        listener.complete?.();
        subscriber.complete();
      },
    }),
  );
}
