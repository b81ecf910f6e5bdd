import { QueryClientProvider } from '@tanstack/react-query';
import { createRoot } from 'react-dom/client';
import { Router } from 'wouter';
import { MOUNT_PATH } from './api/client.js';
import { queryClient } from './api/queries.js';
import { App } from './shell/app.js';
import { useEscapedLocation } from './ui/url-state.js';
import './styles/tokens.css';
import './styles/base.css';
import './styles/shell.css';
import './styles/components.css';
import './styles/controls.css';
import './styles/data.css';
import './styles/overlays.css';

// A browser resolves the icon's relative address again after each navigation, so it is made absolute.
const icon = document.querySelector<HTMLLinkElement>('[rel=icon]')!;
icon.setAttribute('href', icon.href);

createRoot(document.getElementById('root')!).render(
  <QueryClientProvider client={queryClient}>
    <Router base={MOUNT_PATH} hook={useEscapedLocation}>
      <App />
    </Router>
  </QueryClientProvider>,
);
