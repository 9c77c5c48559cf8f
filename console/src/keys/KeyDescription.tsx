import KeyValuePairs from '@cloudscape-design/components/key-value-pairs';
import SpaceBetween from '@cloudscape-design/components/space-between';
import type { Client } from '../api/client';
import { useSession } from '../session/context';
import { formatCount } from '../ui/format';
import { Loading } from '../ui/Loaded';
import { useLoad } from '../ui/useLoad';
import { DependentTable, NotListed, uncheckedDependents } from './DependentTable';
import { usersOf } from './holder';
import { Holders } from './Holders';
import { lastRotated, lastUsed } from './KeySummary';
import { rotates } from './kinds';
import { NotChecked } from './NotChecked';
import { RecentCallers } from './RecentCallers';
import { failed, forbidden } from './unchecked';
import type { Impact } from './useImpact';

const maxGrantPages = 10;
const maxUsers = 5;

async function countGrants(client: Client, KeyId: string, signal: AbortSignal): Promise<string> {
  let count = 0;
  let Marker: string | undefined;
  for (let pages = 0; pages === 0 || Marker; pages++) {
    if (pages === maxGrantPages) return `More than ${formatCount(count)}`;
    type Output = { Grants?: unknown[]; NextMarker?: string };
    const page = await client.kms<Output>('ListGrants', { KeyId, Limit: 100, Marker }, { signal });
    count += page.Grants?.length ?? 0;
    Marker = page.NextMarker;
  }
  return count > 0 ? formatCount(count) : 'None';
}

function CanUse({ impact: { subject, rights } }: { impact: Impact }) {
  if (!rights) return <Loading what="who can use the key" />;
  const holders = usersOf(rights.items);
  if (holders.length === 0 && rights.unchecked.length > 0) return null;
  const value =
    holders.length > 0 ? <Holders holders={holders} metadata={subject.metadata} max={maxUsers} /> : 'Nobody';
  return <KeyValuePairs items={[{ label: 'Can use', value }]} />;
}

/** Shows the facts of kmsd key show. Those that are not known are left out, and named in one line. */
export function KeyDescription({ impact, warns = false }: { impact: Impact; warns?: boolean }) {
  const { client } = useSession();
  const { subject, activity, rights } = impact;
  const { metadata, usage, rotations } = subject;
  const listsGrants = subject.offers('kms:ListGrants');
  const grants = useLoad(
    async (signal) => (listsGrants ? countGrants(client, metadata.Arn, signal) : undefined),
    [client, metadata.Arn, listsGrants],
  );
  const facts = [
    usage && { label: 'Last used', value: lastUsed(subject) },
    rotations && { label: 'Last rotated', value: lastRotated(subject) },
    grants.data === undefined ? undefined : { label: 'Grants', value: grants.data },
  ].filter((fact) => fact !== undefined);
  const unchecked = [
    !usage && forbidden('last use'),
    rotates(metadata) && !rotations && forbidden('last rotation'),
    !listsGrants && forbidden('grants'),
    grants.error ? failed('grants', grants.error) : false,
    ...(rights?.unchecked ?? []),
    ...uncheckedDependents(impact),
  ].filter((fact) => typeof fact === 'object');
  return (
    <SpaceBetween size="m">
      <NotChecked unchecked={unchecked} onRetry={activity.error && activity.reload} />
      {facts.length > 0 && <KeyValuePairs columns={3} minColumnWidth={100} items={facts} />}
      <CanUse impact={impact} />
      {metadata.KeySpec === 'SYMMETRIC_DEFAULT' && <DependentTable impact={impact} warns={warns} />}
      {activity.data && <RecentCallers subject={subject} activity={activity.data} warns={warns} />}
      <NotListed impact={impact} />
    </SpaceBetween>
  );
}
