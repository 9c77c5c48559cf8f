import type { ComponentType } from 'react';
import type { PageProps } from './shell/router';

export interface Route {
  /** A segment such as :keyId is a parameter. */
  path: string;
  page: () => Promise<{ default: ComponentType<PageProps> }>;
  /** Lists the page in the navigation for users who are allowed at least one of the actions. */
  nav?: { section: string; text: string; needs: string[] };
}

/** The first route that matches is used. The first entry that a user may open is the start page. */
export const routes: Route[] = [
  // Keys
  {
    path: '/keys',
    page: () => import('./keys/KeyListPage'),
    nav: { section: 'Keys', text: 'Keys', needs: ['kms:ListKeys'] },
  },
  { path: '/keys/create', page: () => import('./keys/create/CreateKeyPage') },
  { path: '/keys/:keyId', page: () => import('./keys/KeyPage') },
  { path: '/keys/:keyId/policy', page: () => import('./keys/EditPolicyPage') },

  // Audit and access
];
