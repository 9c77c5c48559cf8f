import Link from '@cloudscape-design/components/link';
import StatusIndicator, { type StatusIndicatorProps } from '@cloudscape-design/components/status-indicator';
import type { KMIPObject } from '../api/admin.gen';
import { useSession } from '../session/context';
import { ResourceLink } from '../ui/ResourceLink';
import { KeyName, shortKeyName } from '../values/KeyName';
import type { Status } from './clients';
import { objectsHref, stateNames, typeNames } from './objects';

const statuses: Record<Status, { type: StatusIndicatorProps.Type; text: string }> = {
  valid: { type: 'success', text: 'Valid' },
  expiring: { type: 'warning', text: 'Expires soon' },
  oneExpired: { type: 'warning', text: 'One certificate expired' },
  expired: { type: 'error', text: 'Expired' },
  noRole: { type: 'error', text: 'Role deleted' },
};

export function ClientStatus({ status }: { status: Status }) {
  return <StatusIndicator type={statuses[status].type}>{statuses[status].text}</StatusIndicator>;
}

const stateTypes: Record<string, StatusIndicatorProps.Type> = {
  PreActive: 'pending',
  Active: 'success',
  Deactivated: 'stopped',
  Compromised: 'error',
};

export function ObjectState({ state }: { state?: string }) {
  if (!state) return <>–</>;
  return <StatusIndicator type={stateTypes[state] ?? 'info'}>{stateNames[state] ?? state}</StatusIndicator>;
}

export function ObjectType({ object: { type, algorithm, bits } }: { object: KMIPObject }) {
  return (
    <>
      <div>{typeNames[type] ?? type}</div>
      <div className="remark">{[algorithm, bits && `${bits} bits`].filter(Boolean).join(', ')}</div>
    </>
  );
}

export function GroupLink({ group }: { group: string }) {
  return (
    <span className="wrap">
      <Link href={objectsHref(group)}>{group}</Link>
    </span>
  );
}

export function RoleLink({ role }: { role?: string }) {
  return role ? <ResourceLink arn={role} text={role.split('/').at(-1)} /> : <>–</>;
}

/** Links to a key by the start of its ID, which fits into a table. */
export function KeyLink({ arn }: { arn: string }) {
  return <ResourceLink arn={arn} text={`${shortKeyName(arn).slice(0, 12)}…`} />;
}

/** Names a key in full. KeyName, which warns if it is disabled, can describe only keys of the selected Region. */
export function FullKey({ arn, region }: { arn: string; region: string }) {
  const session = useSession();
  return region === session.region ? <KeyName keyId={arn} /> : <ResourceLink arn={arn} text={shortKeyName(arn)} />;
}
