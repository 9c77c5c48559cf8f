import type { TeamTrust } from '../api/admin.gen';
import { linesOf, wordsOf, type FormTexts } from '../apps/fields';
import { requireFree, type Plan } from '../apps/plan';
import { findRights } from '../apps/lookup';
import { entityOf, iamCall, unlessMissing } from '../iam/api';
import { marks, ownPolicy, pathOf, teamEntity } from '../iam/layout';
import { admitted, describeRights, generatePolicies, requiredClaims, withAdmitted } from '../iam/rights';
import { loadConfig } from '../session/config';
import type { Session } from '../session/context';
import { isPermitted } from '../session/permitted';
import { adminPolicy, listAdministrators, managedPolicyArn } from './administrators';

export const auditorPolicy = 'KmsdAuditor';

export const accountRights = {
  '': 'None',
  [auditorPolicy]: 'Auditor: sees settings and the audit log, but no values',
  [adminPolicy]: 'Administrator: may do everything',
};

const managedPolicies = ({ policy }: FormTexts) => (policy ? [managedPolicyArn(policy)] : []);

const adminWarning =
  'An administrator may do everything in this account. In the operator account, they also manage the cluster, and can disrupt all accounts.';

const warningOf = ({ policy }: FormTexts) => (policy === adminPolicy ? adminWarning : undefined);

/** Warns if one of a person's teams makes them an administrator. */
async function adminTeamsWarning({ client }: Session, teams: string[]): Promise<string | undefined> {
  if (teams.length === 0) return undefined;
  const administrators = await listAdministrators(client);
  if (!administrators) return 'Whether their teams make them an administrator could not be checked.';
  const found = teams.filter((team) => administrators.includes(teamEntity(team).toLowerCase()));
  if (found.length === 0) return undefined;
  return `This person becomes an administrator through the team ${found.join(' and the team ')}. ${adminWarning}`;
}

type Provider = Required<Pick<TeamTrust, 'issuer' | 'audiences' | 'claim'>> & { warning: string | undefined };

const verificationWarning = 'People whose tokens lack email_verified=true cannot sign in to this team.';

/** Returns the provider of the account's single sign-on, if it has one. */
export async function loadSignOn(account: string): Promise<Provider | undefined> {
  const { oidc } = await loadConfig();
  if (oidc?.accountId !== account) return undefined;
  const { issuer, clientId, cliClientId, groupsClaim } = oidc;
  const warning = groupsClaim.toLowerCase() === 'email' ? verificationWarning : oidc.claimWarning;
  return { issuer, audiences: [clientId, cliClientId], claim: groupsClaim, warning };
}

/** Warns if a team requires claims, because a person with an access key presents no token. */
async function requiredClaimsWarning({ client, identity }: Session, team: string): Promise<string | undefined> {
  const RoleName = teamEntity(team);
  const resource = `arn:aws:iam::${identity.account}:role${pathOf('team')}${RoleName}`;
  if (!(await isPermitted(client, { action: 'iam:GetRole', resource }))) return undefined;
  const found = await unlessMissing(client.query('iam', 'GetRole', { RoleName }));
  const [role] = found ? await withAdmitted(client, [entityOf('Role', found.child('Role'))]) : [];
  if (role && !admitted(role)?.team) return `Whether the team ${team} requires a second factor could not be checked.`;
  const claims = role && requiredClaims(role);
  return claims && `The team ${team} requires ${claims}, but this person gets its rights with only an access key.`;
}

export async function planPerson(session: Session, form: FormTexts): Promise<Plan> {
  const { client, identity } = session;
  const name = form.name?.trim() ?? '';
  const named = { UserName: name };
  const teams = wordsOf(form.team);
  await requireFree(client, 'user', name, { GetUser: named });
  for (const team of teams) {
    const found = await unlessMissing(client.query('iam', 'GetGroup', { GroupName: teamEntity(team) }));
    if (found?.child('Group').text('Path') !== pathOf('team')) throw new Error(`There is no team ${team}.`);
  }
  const administration = warningOf(form) ?? (await adminTeamsWarning(session, teams));
  const warnings = await Promise.all(teams.map((team) => requiredClaimsWarning(session, team)));
  return {
    name,
    arn: `arn:aws:iam::${identity.account}:user${pathOf('user')}${name}`,
    summary: { Teams: teams, 'Managed policy': managedPolicies(form), 'Signs in with': ['A new access key'] },
    warning: [administration, ...warnings].filter(Boolean).join(' ') || undefined,
    calls: [
      iamCall('CreateUser', { ...named, ...marks('user', name) }),
      ...teams.map((team) => iamCall('AddUserToGroup', { ...named, GroupName: teamEntity(team) })),
      ...managedPolicies(form).map((PolicyArn) => iamCall('AttachUserPolicy', { ...named, PolicyArn })),
      iamCall('CreateAccessKey', named),
    ],
  };
}

export async function planTeam(session: Session, form: FormTexts, provider?: Provider): Promise<Plan> {
  const { account } = session.identity;
  const name = form.name?.trim() ?? '';
  const role = { RoleName: teamEntity(name) };
  const group = { GroupName: teamEntity(name) };
  const { PolicyName, PolicyArn } = ownPolicy('team', name, account);
  await requireFree(session.client, 'team', name, { GetRole: role, GetGroup: group, GetPolicy: { PolicyArn } });

  const groups = linesOf(form.group);
  const { warning: claimWarning, ...signOn } =
    provider && groups.length > 0 ? { ...provider, groups } : { warning: undefined };
  const generated = await generatePolicies(session.client, { rights: await findRights(session, form), team: signOn });
  const { policy: PolicyDocument, trustPolicy: trust, rights, warnings = [] } = generated;
  const attach = (arn: string) => [
    iamCall('AttachRolePolicy', { ...role, PolicyArn: arn }),
    iamCall('AttachGroupPolicy', { ...group, PolicyArn: arn }),
  ];
  return {
    name,
    arn: `arn:aws:iam::${account}:role${pathOf('team')}${role.RoleName}`,
    rights,
    summary: {
      ...describeRights(rights),
      'Managed policy': managedPolicies(form),
      'Groups at the identity provider': groups,
    },
    documents: { Policy: PolicyDocument, 'Trust policy': trust },
    warning: [warningOf(form), claimWarning, ...warnings].filter(Boolean).join(' ') || undefined,
    // The command takes a team that has its own policy for complete, so that comes last.
    calls: [
      iamCall('CreateRole', { ...role, ...marks('team', name), AssumeRolePolicyDocument: trust }),
      iamCall('CreateGroup', { ...group, Path: pathOf('team') }),
      ...managedPolicies(form).flatMap(attach),
      iamCall('CreatePolicy', { PolicyName, PolicyDocument, ...marks('team', name) }),
      ...attach(PolicyArn),
    ],
  };
}
