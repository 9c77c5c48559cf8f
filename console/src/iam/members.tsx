import { useSession } from '../session/context';
import { isPermitted } from '../session/permitted';
import { useLoad } from '../ui/useLoad';
import { listAll, type Entity } from './api';
import { LoadedCell } from './columns';
import { prefixOf } from './ownership';
import { admitsUnverified, requiredClaims, trustedClaims } from './trust';

/** Names the groups at the identity provider that a team's role admits. */
export function providerGroups(role: Entity): string {
  const groups = trustedClaims(role, 'ForAnyValue:StringEquals')
    .map(({ provider, values }) => `${values.join(', ')} at ${provider}`)
    .join('; ');
  return admitsUnverified(role.trust) ? `${groups} (admits unverified addresses: see kmsd team show)` : groups;
}

/** Names the users in a team's group. */
export function Members({ role }: { role: Entity }) {
  const { client } = useSession();
  const members = useLoad(
    async (signal) => {
      const check = { action: 'iam:GetGroup', resource: role.arn.replace(':role/', ':group/') };
      const allowed = await isPermitted(client, check, signal);
      return allowed ? listAll(client, 'GetGroup', 'Users', { GroupName: role.name }, signal) : undefined;
    },
    [client, role],
  );
  return <LoadedCell state={members}>{members.data?.map((user) => user.text('UserName')).join(', ')}</LoadedCell>;
}

/** Names the prefixes that a team owns. */
export function Prefixes({ role }: { role: Entity }) {
  const { client, region } = useSession();
  const policies = useLoad(
    async (signal) => {
      const check = { action: 'iam:ListAttachedRolePolicies', resource: role.arn };
      if (!(await isPermitted(client, check, signal))) return undefined;
      return listAll(client, 'ListAttachedRolePolicies', 'AttachedPolicies', { RoleName: role.name }, signal);
    },
    [client, role.arn, role.name],
  );
  const names = policies.data
    ?.flatMap((policy) => prefixOf(policy.text('PolicyArn')) ?? [])
    .map((prefix) => (prefix.region === region ? prefix.name : `${prefix.name} in ${prefix.region}`));
  return <LoadedCell state={policies}>{names?.join(', ')}</LoadedCell>;
}

export function memberFacts(role: Entity) {
  const claims = requiredClaims(role);
  const exempt = 'not for people with an access key, or for the team’s applications';
  return [
    { label: 'Owns', value: <Prefixes role={role} /> },
    { label: 'People', value: <Members role={role} /> },
    { label: 'Groups at the identity provider', value: providerGroups(role) || '–' },
    ...(claims ? [{ label: 'Required claims', value: `${claims} (${exempt})` }] : []),
  ];
}
