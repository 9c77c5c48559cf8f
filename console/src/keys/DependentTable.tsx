import Alert from '@cloudscape-design/components/alert';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { recentDays } from '../policy/PeriodControl';
import { counted } from '../policy/words';
import { Loading } from '../ui/Loaded';
import { ResourceLink } from '../ui/ResourceLink';
import { Table, type TableProps } from '../ui/Table';
import { useLongList } from '../ui/useLongList';
import { gaps } from './activity';
import { workloadsOf, type Dependent } from './dependents';
import { isOtherAccount, whoCanUse } from './rights';
import { failed, forbidden, type Unchecked } from './unchecked';
import type { Impact } from './useImpact';

const columns: TableProps.ColumnDefinition<Dependent>[] = [
  {
    header: 'Name',
    isRowHeader: true,
    minWidth: 170,
    cell: ({ name, arn }) => <ResourceLink arn={arn ?? ''} text={name} />,
  },
  { header: 'Type', cell: ({ kind }) => kind },
  { header: 'Use of the key', minWidth: 170, cell: ({ detail }) => <span className="wrap">{detail}</span> },
];

export function DependentList({ items, label, pageSize }: { items: Dependent[]; label: string; pageSize: number }) {
  const list = useLongList(items, {
    noun: label.toLowerCase(),
    pageSize,
    textOf: ({ kind, name }) => `${kind} ${name}`,
  });
  return <Table {...list} variant="embedded" ariaLabels={{ tableLabel: label }} columnDefinitions={columns} />;
}

/** Returns the callers and the kinds of values that could not be listed. */
export function uncheckedDependents({ subject, activity, stored }: Impact): Unchecked[] {
  return [
    ...(subject.offers('cloudtrail:LookupEvents') ? [] : [forbidden('callers')]),
    ...(activity.error ? [failed('callers', activity.error)] : []),
    ...(stored?.unchecked ?? []),
  ];
}

export function workloadGaps({ activity: { data } }: Impact): string[] {
  return data ? gaps({ ...data, moreCallers: data.moreWorkloads }) : [];
}

/** Data can also come from a related key or the public key, and the last use is recorded with a delay. */
export function mayProtectData({ subject: { metadata, usage }, activity, stored }: Impact): boolean {
  const { KeySpec, KeyUsage, Origin, MultiRegionConfiguration } = metadata;
  if (KeyUsage !== 'ENCRYPT_DECRYPT') return false;
  if (KeySpec !== 'SYMMETRIC_DEFAULT' || Origin === 'EXTERNAL' || MultiRegionConfiguration) return true;
  const seenInUse = Boolean(stored?.items.length) || (activity.data?.callers ?? []).some(({ lastUse }) => lastUse);
  return seenInUse || !usage || usage.KeyLastUsage.Timestamp !== undefined;
}

/** Reports whether values of other accounts can be under the key. It waits for the rights. */
export function mayServeOtherAccounts({ subject, rights }: Impact): boolean {
  if (!rights || subject.metadata.KeySpec !== 'SYMMETRIC_DEFAULT') return false;
  const reachesOthers = rights.items.some((right) => right.use.through && isOtherAccount(right));
  return reachesOthers || rights.unchecked.some(({ what }) => what === whoCanUse);
}

/** Names what may depend on the key although kmsd cannot know of it. */
export function NotListed({ impact }: { impact: Impact }) {
  const seesWorkloads = impact.subject.metadata.KeySpec === 'SYMMETRIC_DEFAULT' && impact.activity.data;
  const exception = seesWorkloads
    ? `, except volumes and Kubernetes clusters that called in the last ${recentDays} days`
    : '';
  const unlisted = [
    mayProtectData(impact) && `files, disks or databases under this key${exception}`,
    mayServeOtherAccounts(impact) && "other accounts' values",
  ].filter(Boolean);
  if (impact.loading || unlisted.length === 0) return null;
  return (
    <div>
      <strong>Not listed:</strong> {unlisted.join('; ')}
    </div>
  );
}

/** `warns` is set in a dialog that is about to stop the key. The caller shows what was not checked. */
export function DependentTable({ impact, warns = false }: { impact: Impact; warns?: boolean }) {
  const { activity, stored, loading } = impact;
  if (loading) return <Loading what="what depends on the key" />;
  const items = [...workloadsOf(activity.data), ...(stored?.items ?? [])];
  if (items.length === 0 && stored?.unchecked.length) return null;
  if (items.length === 0)
    return <Alert header="No secret, parameter or KMIP object of this account is stored under this key" />;

  const complete = workloadGaps(impact).length + uncheckedDependents(impact).length === 0;
  const count = `${complete ? '' : 'At least '}${counted(items.length, 'resource depends', 'resources depend')}`;
  return (
    <SpaceBetween size="xs">
      <Alert type={warns ? 'warning' : 'info'} header={`${count} on this key`} />
      <DependentList items={items} label="Dependents" pageSize={warns ? 5 : 25} />
    </SpaceBetween>
  );
}
