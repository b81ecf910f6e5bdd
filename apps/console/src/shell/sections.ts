import {
  ArrowLeftRight,
  LayoutDashboard,
  ListOrdered,
  type IconComponent,
  MailWarning,
  MessagesSquare,
  Server,
  Waypoints,
} from '../ui/icons.js';

/** An entry of the sidebar. */
export interface Section {
  readonly label: string;
  readonly href: string;
  readonly icon: IconComponent;
  /** The key that opens it after `g`. */
  readonly key: string;
  /** The first path segment of other screens that belong to it. */
  readonly includes?: string;
}

export const SECTIONS: readonly Section[] = [
  { label: 'Overview', href: '/', icon: LayoutDashboard, key: 'o' },
  { label: 'Service map', href: '/map', icon: Waypoints, key: 's' },
  { label: 'Messages', href: '/messages', icon: MessagesSquare, key: 'm', includes: '/flow' },
  { label: 'Queues', href: '/queues', icon: ListOrdered, key: 'q' },
  { label: 'Dead letters', href: '/dead-letters', icon: MailWarning, key: 'd' },
  { label: 'Calls', href: '/calls', icon: ArrowLeftRight, key: 'c' },
  { label: 'Cluster', href: '/cluster', icon: Server, key: 'b' },
];
