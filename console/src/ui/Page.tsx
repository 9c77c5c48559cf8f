import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { createContext, useContext, useEffect, useRef, type ReactNode } from 'react';

export interface Crumb {
  text: string;
  href: string;
}

export const BreadcrumbContext = createContext<((crumbs: Crumb[]) => void) | undefined>(undefined);

interface Props {
  title: string;
  parents?: Crumb[];
  description?: ReactNode;
  actions?: ReactNode;
  counter?: string;
  /** Leaves out the heading, for content that has its own. */
  bare?: boolean;
  children?: ReactNode;
}

/** The frame of every page. It takes the focus when it appears, so that screen readers announce the page. */
export function Page({ title, parents = [], description, actions, counter, bare = false, children }: Props) {
  const frame = useRef<HTMLDivElement>(null);
  const setCrumbs = useContext(BreadcrumbContext);
  const crumbs = JSON.stringify([...parents, { text: title, href: '#' }]);

  useEffect(() => setCrumbs?.(JSON.parse(crumbs) as Crumb[]), [setCrumbs, crumbs]);
  useEffect(() => {
    document.title = `${title} | kmsd`;
  }, [title]);
  useEffect(() => {
    window.scrollTo(0, 0);
    const menuOpen = document.querySelector('#top-bar [aria-expanded="true"]'); // It would close.
    if (!menuOpen) frame.current?.focus({ preventScroll: true });
  }, []);

  return (
    <div ref={frame} className="page" tabIndex={-1} role="group" aria-label={title}>
      <SpaceBetween size="l">
        {!bare && (
          <Header variant="h1" description={description} actions={actions} counter={counter}>
            <span className="wrap">{title}</span>
          </Header>
        )}
        {children}
      </SpaceBetween>
    </div>
  );
}
