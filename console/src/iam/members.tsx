import { useSession } from '../session/context';
import { permitted } from '../session/permitted';
import { useLoad } from '../ui/useLoad';
import { listAll, type Entity } from './api';
import { LoadedCell } from './columns';
import { admitsUnverified, trustedClaims } from './trust';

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
      const check = () => ({ action: 'iam:GetGroup', resource: role.arn.replace(':role/', ':group/') });
      const allowed = await permitted(client, [role], check, signal);
      return allowed.length > 0 ? listAll(client, 'GetGroup', 'Users', { GroupName: role.name }, signal) : undefined;
    },
    [client, role],
  );
  return <LoadedCell state={members}>{members.data?.map((user) => user.text('UserName')).join(', ')}</LoadedCell>;
}

export function memberFacts(role: Entity) {
  return [
    { label: 'People', value: <Members role={role} /> },
    { label: 'Groups at the identity provider', value: providerGroups(role) || '–' },
  ];
}
