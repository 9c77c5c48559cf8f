import Alert from '@cloudscape-design/components/alert';
import SpaceBetween from '@cloudscape-design/components/space-between';
import Table, { type TableProps } from '@cloudscape-design/components/table';
import { recentDays } from '../policy/PeriodControl';
import { counted } from '../policy/words';
import { useSession } from '../session/context';
import { Loading } from '../ui/Loaded';
import { ResourceLink } from '../ui/ResourceLink';
import { useLoad } from '../ui/useLoad';
import { useLongList } from '../ui/useLongList';
import { storedUnder, workloadsOf, type Dependent } from './dependents';
import { useRecentActivity } from './useActivity';
import type { Key } from './useKey';

const columns: TableProps.ColumnDefinition<Dependent>[] = [
  {
    header: 'Name',
    isRowHeader: true,
    minWidth: 170,
    cell: ({ name, arn }) => <ResourceLink arn={arn ?? ''} text={name} />,
  },
  { header: 'Type', cell: ({ kind }) => kind },
  { header: 'Use of the key', minWidth: 170, cell: ({ detail }) => detail },
];

/** Loads who and what would notice if the key stopped working. Only symmetric keys have values stored under them. */
export function useImpact(subject: Key) {
  const { client } = useSession();
  const { KeyId, KeySpec } = subject.metadata;
  const activity = useRecentActivity(subject);
  const stored = useLoad(
    async (signal) => (KeySpec === 'SYMMETRIC_DEFAULT' ? storedUnder(client, KeyId, signal) : undefined),
    [client, KeyId, KeySpec],
  );
  return { subject, activity, stored, loading: activity.loading || stored.loading };
}

export type Impact = ReturnType<typeof useImpact>;

/** `warns` is set in a dialog that is about to stop the key. */
export function DependentTable({
  impact: { activity, stored, loading },
  warns = false,
}: {
  impact: Impact;
  warns?: boolean;
}) {
  const seen = workloadsOf(activity.data);
  const items = [...seen.items, ...(stored.data?.items ?? [])];
  const list = useLongList(items, {
    noun: 'dependents',
    pageSize: warns ? 5 : 25,
    textOf: ({ kind, name }) => `${kind} ${name}`,
  });
  if (loading) return <Loading what="what depends on the key" />;

  const unknown = [
    ...(stored.data?.unknown ?? [`Stored values were not checked: ${stored.error?.message ?? ''}`]),
    ...seen.unknown,
  ];
  const complete = unknown.length === 0;
  const some = `${complete ? '' : 'At least '}${counted(items.length, 'resource depends', 'resources depend')} on this key`;
  const none = complete
    ? 'No secret, parameter or KMIP object of this account is stored under this key'
    : 'It is not known what depends on this key';
  return (
    <SpaceBetween size="xs">
      <Alert
        type={complete && !(warns && items.length > 0) ? 'info' : 'warning'}
        header={items.length > 0 ? some : none}
      >
        {unknown.map((text) => (
          <div key={text} className="wrap">
            {text}
          </div>
        ))}
        Volumes and Kubernetes clusters appear only if they called in the last {recentDays} days. Files and other
        accounts&apos; values are not listed.
      </Alert>
      {items.length > 0 && (
        <Table
          {...list}
          variant="embedded"
          wrapLines
          ariaLabels={{ tableLabel: 'Dependents' }}
          columnDefinitions={columns}
        />
      )}
    </SpaceBetween>
  );
}
