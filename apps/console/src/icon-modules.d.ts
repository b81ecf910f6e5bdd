declare module '@iconify-json/lucide/*' {
  import type { ComponentProps, ReactNode } from 'react';

  /** Hidden from screen readers, unless it has an `aria-label`. */
  export type IconComponent = (props: ComponentProps<'svg'>) => ReactNode;
  const Icon: IconComponent;
  export default Icon;
}
