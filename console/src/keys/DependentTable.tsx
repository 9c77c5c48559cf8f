import Alert from '@cloudscape-design/components/alert';
import SpaceBetween from '@cloudscape-design/components/space-between';
import Table, { type TableProps } from '@cloudscape-design/components/table';
import { counted } from '../policy/words';
import { useSession } from '../session/context';
import { Loading } from '../ui/Loaded';
import { ResourceLink } from '../ui/ResourceLink';
import { useLoad, type Load } from '../ui/useLoad';
import { useLongList } from '../ui/useLongList';
import type { Activity } from './activity';
import { storedUnder, workloadsOf, type Dependent } from './dependents';
import { recentDays } from './useActivity';
import type { Key } from './useKey';

const columns: TableProps.ColumnDefinition<Dependent>[] = [
  { header: 'Name', isRowHeader: true, cell: ({ name, arn }) => <ResourceLink arn={arn ?? ''} text={name} /> },
  { header: 'Type', cell: ({ kind }) => kind },
  { header: 'Use of the key', cell: ({ detail }) => detail },
];

interface Props {
  subject: Key;
  activity: Load<Activity | undefined>;
  pageSize: number;
}

export function DependentTable({
  subject: {
    metadata: { KeyId },
  },
  activity,
  pageSize,
}: Props) {
  const { client } = useSession();
  const stored = useLoad((signal) => storedUnder(client, KeyId, signal), [client, KeyId]);
  const seen = workloadsOf(activity.data);
  const items = [...seen.items, ...(stored.data?.items ?? [])];
  const list = useLongList(items, { noun: 'dependents', pageSize, textOf: ({ kind, name }) => `${kind} ${name}` });
  if (stored.loading || activity.loading) return <Loading what="what depends on the key" />;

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
      <Alert type={complete && items.length === 0 ? 'info' : 'warning'} header={items.length > 0 ? some : none}>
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
