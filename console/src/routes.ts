import type { ComponentType } from 'react';
import type { PageProps } from './shell/router';

export interface Route {
  /** A segment such as :keyId is a parameter. */
  path: string;
  page: () => Promise<{ default: ComponentType<PageProps> }>;
  /** Lists the page in the navigation for users who are allowed at least one of the actions. */
  nav?: { section: string; text: string; needs: string[] };
}

/** The first route that matches is used. */
export const routes: Route[] = [
  { path: '/', page: () => import('./home/HomePage') },

  // Keys
  {
    path: '/keys',
    page: () => import('./keys/KeyListPage'),
    nav: { section: 'Resources', text: 'Keys', needs: ['kms:ListKeys'] },
  },
  { path: '/keys/create', page: () => import('./keys/create/CreateKeyPage') },
  { path: '/keys/:keyId', page: () => import('./keys/KeyPage') },
  { path: '/keys/:keyId/policy', page: () => import('./keys/EditPolicyPage') },

  // Secrets and parameters. Any single segment can be a name, so the pages that create one have two.
  {
    path: '/secrets',
    page: () => import('./secrets/SecretListPage'),
    nav: { section: 'Resources', text: 'Secrets', needs: ['secretsmanager:ListSecrets'] },
  },
  { path: '/secrets/-/create', page: () => import('./secrets/CreateSecretPage') },
  { path: '/secrets/:name', page: () => import('./secrets/SecretPage') },
  {
    path: '/parameters',
    page: () => import('./parameters/ParameterListPage'),
    nav: { section: 'Resources', text: 'Parameters', needs: ['ssm:DescribeParameters'] },
  },
  { path: '/parameters/-/create', page: () => import('./parameters/CreateParameterPage') },
  { path: '/parameters/:name', page: () => import('./parameters/ParameterPage') },

  // Access. The lists are checked by path, because a team that runs applications may list only those.
  {
    path: '/users',
    page: () => import('./people/PeoplePage'),
    nav: { section: 'Access', text: 'People', needs: ['iam:ListUsers@user/'] },
  },
  { path: '/users/-/create', page: () => import('./people/CreatePersonPage') },
  { path: '/users/-/departure', page: () => import('./people/DeparturePage') },
  { path: '/users/:name', page: () => import('./iam/UserPage') },
  {
    path: '/teams',
    page: () => import('./people/TeamsPage'),
    nav: { section: 'Access', text: 'Teams', needs: ['iam:ListRoles@role/kmsd-team/'] },
  },
  { path: '/teams/-/create', page: () => import('./people/CreateTeamPage') },
  { path: '/teams/:name', page: () => import('./people/TeamPage') },
  {
    path: '/applications',
    page: () => import('./apps/ApplicationsPage'),
    nav: { section: 'Access', text: 'Applications', needs: ['iam:ListUsers', 'iam:ListRoles'] },
  },
  { path: '/applications/create', page: () => import('./apps/CreateAppPage') },
  { path: '/applications/users/:name', page: () => import('./iam/UserPage') },
  { path: '/applications/roles/:name', page: () => import('./iam/RolePage') },
  {
    path: '/roles',
    page: () => import('./iam/RolesPage'),
    nav: { section: 'Access', text: 'Roles', needs: ['iam:ListRoles@role/'] },
  },
  { path: '/roles/:name', page: () => import('./iam/RolePage') },

  // KMIP
  {
    path: '/kmip/clients',
    page: () => import('./kmip/ClientListPage'),
    nav: { section: 'KMIP', text: 'Clients', needs: ['kmsd:ListKMIPClients'] },
  },
  { path: '/kmip/clients/:name', page: () => import('./kmip/ClientPage') },
  {
    path: '/kmip/objects',
    page: () => import('./kmip/ObjectListPage'),
    nav: { section: 'KMIP', text: 'Objects', needs: ['kmsd:ListKMIPObjects'] },
  },

  // The account
  {
    path: '/audit',
    page: () => import('./audit/AuditPage'),
    nav: { section: 'Account', text: 'Audit events', needs: ['cloudtrail:LookupEvents'] },
  },
  {
    path: '/usage',
    page: () => import('./usage/UsagePage'),
    nav: { section: 'Account', text: 'Usage and cost', needs: ['kmsd:GetAccountUsage'] },
  },

  // For operators
  {
    path: '/cluster',
    page: () => import('./cluster/ClusterPage'),
    nav: { section: 'Operations', text: 'Cluster', needs: ['kmsd:GetStatus'] },
  },
  {
    path: '/all-accounts/audit',
    page: () => import('./audit/ClusterAuditPage'),
    nav: { section: 'Operations', text: 'Audit of all accounts', needs: ['kmsd:SearchAudit'] },
  },
  {
    path: '/all-accounts/usage',
    page: () => import('./usage/ClusterUsagePage'),
    nav: { section: 'Operations', text: 'Usage of all accounts', needs: ['kmsd:GetUsage'] },
  },
];
