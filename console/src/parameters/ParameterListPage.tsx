import FormField from '@cloudscape-design/components/form-field';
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
import { defaultKey, describeCall, parameterHref, type ParameterMetadata } from './api';

function keyOf({ KeyId }: ParameterMetadata) {
  if (!KeyId) return '–';
  return <span className="wrap">{KeyId === defaultKey ? 'Default' : shortKeyName(KeyId)}</span>;
}

const columns: TableProps.ColumnDefinition<ParameterMetadata>[] = [
  {
    header: 'Name',
    isRowHeader: true,
    minWidth: 240,
    cell: ({ Name, Description }) => <NameCell name={Name} href={parameterHref(Name)} description={Description} />,
  },
  { header: 'Type', minWidth: 130, cell: ({ Type }) => Type },
  { header: 'Key', minWidth: 150, cell: keyOf },
  { header: 'Version', minWidth: 100, cell: ({ Version }) => Version },
  { header: 'Last change', minWidth: 140, cell: ({ LastModifiedDate }) => <Time value={LastModifiedDate} relative /> },
];

const types = { '': 'Any', SecureString: 'SecureString', String: 'String', StringList: 'StringList' };

function folderOf(path: string): string {
  const levels = path
    .split('/')
    .map((level) => level.trim())
    .filter(Boolean);
  return levels.length > 0 ? `/${levels.join('/')}/` : '';
}

function isSearchable(path: string): boolean {
  return /^[\w/.-]*$/.test(folderOf(path));
}

function listCall(path: string, search: string, type: string) {
  const filters = [
    { Key: 'Path', Option: 'Recursive', Values: [isSearchable(path) ? folderOf(path).slice(0, -1) : ''] },
    { Key: 'Name', Option: 'Contains', Values: [search.trim().replace(/^arn:.*?:parameter\//, '')] },
    { Key: 'Type', Option: 'Equals', Values: [type] },
  ];
  return describeCall(filters.filter(({ Values }) => Values[0] !== ''));
}

export default function ParameterListPage() {
  const [query] = useQuery();
  const change = useFilterChange();
  const [path = '', search = '', type = ''] = ['path', 'search', 'type'].map((name) => query.get(name) ?? '');
  const call = useMemo(() => listCall(path, search, type), [path, search, type]);
  return (
    <ListPage
      title="Parameters"
      noun="parameter"
      call={call}
      folder={folderOf(path)}
      read="ssm:GetParameter"
      create={{ action: 'ssm:PutParameter', href: href('/parameters/-/create') }}
      columns={columns}
      filters={['path', 'search', 'type']}
      unsearchable={!isSearchable(path)}
      searchLimits="The API searches only names, and not descriptions or keys."
    >
      <div className="wide">
        <FormField label="Search parameters" stretch>
          <DelayedInput name="search" value={search} change={change} type="search" placeholder="Part of the name" />
        </FormField>
      </div>
      <FormField label="Folder" stretch>
        <DelayedInput name="path" value={path} change={change} placeholder="/shop/production" spellcheck={false} />
      </FormField>
      <Choice label="Type" options={types} value={type} onChange={(value) => change('type', value)} />
    </ListPage>
  );
}
