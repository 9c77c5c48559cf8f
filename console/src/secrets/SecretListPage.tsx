import FormField from '@cloudscape-design/components/form-field';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import type { TableProps } from '@cloudscape-design/components/table';
import { useMemo } from 'react';
import { DelayedInput } from '../keys/KeyFilters';
import { href, useQuery } from '../shell/router';
import { Choice } from '../ui/Choice';
import { Time } from '../ui/Time';
import { NameCell } from '../values/cells';
import { shortKeyName } from '../values/KeyName';
import { ListPage } from '../values/ListPage';
import { useFilterChange } from '../values/PagedTable';
import { formatLastRead, isReplica, isSearchable, listCall, secretHref, type SecretMetadata } from './api';
import { RotationState } from './Rotation';

function Name({ secret }: { secret: SecretMetadata }) {
  return (
    <>
      <NameCell name={secret.Name} href={secretHref(secret.Name)} description={secret.Description} />
      {secret.DeletedDate && <StatusIndicator type="warning">Scheduled for deletion</StatusIndicator>}
      {isReplica(secret) && <StatusIndicator type="info">Replica of {secret.PrimaryRegion}</StatusIndicator>}
    </>
  );
}

const columns: TableProps.ColumnDefinition<SecretMetadata>[] = [
  { header: 'Name', isRowHeader: true, minWidth: 240, cell: (secret) => <Name secret={secret} /> },
  {
    header: 'Key',
    minWidth: 150,
    cell: ({ KmsKeyId }) => <span className="wrap">{KmsKeyId ? shortKeyName(KmsKeyId) : 'Default'}</span>,
  },
  { header: 'Rotation', minWidth: 150, cell: (secret) => <RotationState metadata={secret} /> },
  { header: 'Last read', minWidth: 130, cell: ({ LastAccessedDate }) => formatLastRead(LastAccessedDate) },
  { header: 'Last change', minWidth: 140, cell: ({ LastChangedDate }) => <Time value={LastChangedDate} relative /> },
];

const scopes = { '': 'Hide', shown: 'Show' };

export default function SecretListPage() {
  const [query] = useQuery();
  const change = useFilterChange();
  const search = query.get('search') ?? '';
  const deleted = query.get('deleted') === 'shown';
  const path = query.get('path') ?? '';
  const prefix = path.trim().replace(/[^/]$/, '$&/');
  const call = useMemo(() => listCall({ search, prefix, deleted }), [search, prefix, deleted]);
  return (
    <ListPage
      title="Secrets"
      noun="secret"
      call={call}
      folder={prefix}
      read="secretsmanager:GetSecretValue"
      create={{ action: 'secretsmanager:CreateSecret', href: href('/secrets/-/create') }}
      columns={columns}
      filters={['path', 'search']}
      searchLimits={`A search covers only the beginnings of words in names, descriptions and tags.${deleted ? '' : ' Secrets that are scheduled for deletion are hidden.'}`}
      unsearchable={!isSearchable(search) || !isSearchable(path)}
    >
      <div className="wide">
        <FormField label="Search secrets" stretch>
          <DelayedInput
            name="search"
            value={search}
            change={change}
            type="search"
            placeholder="Words of the name, description or tags"
          />
        </FormField>
      </div>
      <FormField label="Folder" stretch>
        <DelayedInput name="path" value={path} change={change} placeholder="shop/" spellcheck={false} />
      </FormField>
      <Choice
        label="Scheduled for deletion"
        options={scopes}
        value={deleted ? 'shown' : ''}
        onChange={(value) => change('deleted', value)}
      />
    </ListPage>
  );
}
