import { useSession } from '../session/context';
import { useLoad } from '../ui/useLoad';
import type { Entity } from './api';
import { LoadedCell } from './columns';
import { teamMembers, teamPrefixes } from './details';
import type { Prefix } from './ownership';
import { admitted, requiredClaims, whyNotAdmitted } from './rights';

/** Names the groups at the identity provider that a team's role admits. */
export function providerGroups(role: Entity): string {
  const { team, admitsUnverified } = admitted(role) ?? {};
  if (!team) return whyNotAdmitted(role);
  if (!team.groups || !team.issuer) return '';
  const groups = `${team.groups.join(', ')} at ${team.issuer.replace('https://', '')}`;
  return admitsUnverified ? `${groups} (admits unverified addresses: see kmsd team show)` : groups;
}

export function prefixNames(prefixes: Prefix[] | undefined, ownRegion: string): string | undefined {
  return prefixes?.map(({ name, region }) => (region === ownRegion ? name : `${name} in ${region}`)).join(', ');
}

function Members({ role }: { role: Entity }) {
  const { client } = useSession();
  const members = useLoad((signal) => teamMembers(client, role, signal), [client, role]);
  return <LoadedCell state={members}>{members.data}</LoadedCell>;
}

function Prefixes({ role: { arn, name } }: { role: Entity }) {
  const { client, region } = useSession();
  const prefixes = useLoad((signal) => teamPrefixes(client, { arn, name }, signal), [client, arn, name]);
  return <LoadedCell state={prefixes}>{prefixNames(prefixes.data, region)}</LoadedCell>;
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
