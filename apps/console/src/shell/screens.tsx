import { Component, type ReactNode, Suspense, lazy } from 'react';
import { Route, Switch, useLocation } from 'wouter';
import { OverviewScreen } from '../overview/overview-screen.js';
import { SCREENS } from '../routes.js';
import { ButtonLink } from '../ui/button.js';
import { Compass } from '../ui/icons.js';
import { Page } from '../ui/layout.js';
import { EmptyState, ErrorState, Loading } from '../ui/states.js';

const ROUTES = SCREENS.map((screen) => (
  <Route key={screen.path} path={screen.path} component={lazy(async () => ({ default: await screen.load() }))} />
));

/** Keeps the sidebar usable if a screen throws or its code cannot be loaded. */
class ScreenBoundary extends Component<{ readonly children: ReactNode }, { readonly error?: Error }> {
  override state: { readonly error?: Error } = {};

  static getDerivedStateFromError(reason: unknown): { readonly error: Error } {
    return { error: reason instanceof Error ? reason : new Error(String(reason)) };
  }

  override render(): ReactNode {
    const { error } = this.state;
    if (error === undefined) return this.props.children;
    return <ErrorState title="This screen could not be shown" error={error} onRetry={() => location.reload()} />;
  }
}

/** The screen for the current URL. */
export function Screens(): ReactNode {
  const [path] = useLocation();
  const loading = (
    <div className="page">
      <Loading />
    </div>
  );
  return (
    <ScreenBoundary key={path}>
      <Suspense fallback={loading}>
        <Switch>
          {/* Not lazy: React would hold the first page back for 300 ms after showing the fallback. */}
          <Route path="/" component={OverviewScreen} />
          {ROUTES}
          <Route>
            <Page title="Page not found">
              <EmptyState
                icon={Compass}
                title="The console has no page at this address"
                action={<ButtonLink href="/">Go to the overview</ButtonLink>}
              />
            </Page>
          </Route>
        </Switch>
      </Suspense>
    </ScreenBoundary>
  );
}
