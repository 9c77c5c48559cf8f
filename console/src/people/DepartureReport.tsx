import Alert from '@cloudscape-design/components/alert';
import Box from '@cloudscape-design/components/box';
import Header from '@cloudscape-design/components/header';
import Link from '@cloudscape-design/components/link';
import SpaceBetween from '@cloudscape-design/components/space-between';
import type { TableProps } from '@cloudscape-design/components/table';
import { useState, type ReactNode } from 'react';
import type { AddressUsed, KeyUsed, Leftover, PersonDependent, ValueRead } from '../api/admin.gen';
import { Lines } from '../policy/Lines';
import { useSession } from '../session/context';
import { href } from '../shell/router';
import { Empty } from '../ui/Empty';
import { ErrorAlert } from '../ui/ErrorAlert';
import { formatCount, formatTime, visible } from '../ui/format';
import { ListTable } from '../ui/ListTable';
import { Loading } from '../ui/Loaded';
import { ResourceLink } from '../ui/ResourceLink';
import { Time } from '../ui/Time';
import { useLoad } from '../ui/useLoad';
import type { AccessEnd } from './KnownKeys';
import type { Who } from './lookup';
import { Caveats } from './matches';
import { accessEnded, mergeAddresses, mergePages, readReport } from './report';
import type { ReportPage } from './report';

interface Part<Item> {
  title: string;
  description: string;
  noun: string;
  /** What to say if a complete report has no such item. */
  none: string;
  searched: string[];
  sortedBy: string;
  descending?: boolean;
  columns: TableProps.ColumnDefinition<Item>[];
}

const values: Part<ValueRead> = {
  title: 'Values to rotate',
  description: 'They read or stored these values.',
  noun: 'values',
  none: 'The searched records show no read or write of a current value',
  searched: ['name', 'type', 'region'],
  sortedBy: 'name',
  columns: [
    {
      header: 'Name',
      isRowHeader: true,
      minWidth: 200,
      cell: ({ arn, name }) => <ResourceLink arn={arn} text={name} />,
    },
    { header: 'Type', cell: ({ type }) => (type === 'secret' ? 'Secret' : 'Parameter') },
    { header: 'Region', cell: ({ region }) => region },
    { header: 'Access', cell: ({ stored }) => (stored ? 'Stored' : 'Read') },
    { header: 'Last seen', cell: ({ lastRead }) => <Time value={lastRead} relative /> },
    { header: 'Since then', cell: ({ state }) => (state === 'unchanged' ? 'Unchanged' : 'Possibly unchanged') },
  ],
};

const notEnded: Part<Leftover> = {
  title: 'Not ended',
  description: 'What they set up stays, unless it has expired or been undone since.',
  noun: 'calls',
  none: 'The searched records show no credential or right that they gave to others',
  searched: ['operation', 'what', 'alias', 'region', 'remedy'],
  sortedBy: 'time',
  descending: true,
  columns: [
    {
      header: 'Call',
      isRowHeader: true,
      cell: ({ operation, eventId, region }) => <Link href={href('/audit', { eventId, region })}>{operation}</Link>,
    },
    {
      header: 'Resource',
      minWidth: 180,
      cell: ({ what, alias }) => <span className="wrap">{visible(alias ? `${alias}: ${what}` : what)}</span>,
    },
    { header: 'Region', minWidth: 120, cell: ({ region }) => region },
    { header: 'Time', cell: ({ time }) => <Time value={time} relative /> },
    { header: 'To do', minWidth: 200, cell: ({ remedy }) => remedy },
  ],
};

const dependents: Part<PersonDependent> = {
  title: 'What depends on them',
  description: 'This stops working or stops applying without them.',
  noun: 'dependents',
  none: 'None of the checked resources depends on them',
  searched: ['arn', 'alias', 'effect'],
  sortedBy: 'arn',
  columns: [
    {
      header: 'Resource',
      isRowHeader: true,
      minWidth: 200,
      cell: ({ arn, alias }) => <ResourceLink arn={arn} text={alias} />,
    },
    { header: 'Effect', minWidth: 200, cell: ({ effect }) => visible(effect) },
  ],
};

const keys: Part<KeyUsed> = {
  title: 'Keys used',
  description: 'They may have kept the data and its data keys. Rotating a key does not change that.',
  noun: 'keys',
  none: 'The searched records show no direct use of a key',
  searched: ['arn', 'alias', 'operations'],
  sortedBy: 'arn',
  columns: [
    {
      header: 'Key',
      isRowHeader: true,
      minWidth: 200,
      cell: ({ arn, alias }) => <ResourceLink arn={arn} text={alias} />,
    },
    { header: 'Operations', cell: ({ operations }) => operations?.join(', ') },
    { header: 'Last use', cell: ({ lastUse }) => <Time value={lastUse} relative /> },
  ],
};

const addresses: Part<AddressUsed> = {
  title: 'Addresses',
  description: 'They used values, keys or roles, or set something up, from these addresses.',
  noun: 'addresses',
  none: 'The searched records show no address',
  searched: ['address'],
  sortedBy: 'firstUse',
  descending: true,
  columns: [
    { header: 'Address', isRowHeader: true, cell: ({ address }) => visible(address) },
    { header: 'First use', cell: ({ firstUse }) => <Time value={firstUse} /> },
    { header: 'Last use', cell: ({ lastUse }) => <Time value={lastUse} /> },
  ],
};

function PartTable<Item>({ part, items, complete }: { part: Part<Item>; items: Item[]; complete: boolean }) {
  const { title, description, none, ...table } = part;
  if (items.length === 0 && !complete) return null;
  const header = (
    <Header counter={`(${formatCount(items.length)}${complete ? '' : '+'})`} description={description}>
      {title}
    </Header>
  );
  return <ListTable {...table} header={header} items={items} empty={<Empty title={none} />} />;
}

interface Props {
  who: Who[];
  /** Shows their teams' applications. */
  applications: (access: AccessEnd) => ReactNode;
}

/** Shows the report's pages as they arrive. It keeps all of them, so a new report needs a new key. */
export function DepartureReport({ who, applications }: Props) {
  const { client } = useSession();
  const [pages, setPages] = useState<ReportPage[]>([]);
  const { loading, error, reload } = useLoad(
    (signal) => readReport(client, who, (page) => setPages((earlier) => [...earlier, page]), signal),
    [client, who],
  );
  const report = mergePages(pages);
  const used = mergeAddresses(pages);
  const ended = accessEnded(pages, who);
  const complete = !loading && !error;
  const changed = report.values.filter(({ state }) => state === 'changed');
  return (
    <SpaceBetween size="l">
      {applications({ ended, searching: loading && ended === undefined })}
      {error && (
        <ErrorAlert error={error} header="The report is incomplete" onRetry={reload}>
          <div>
            What they set up is not ended: their grants and the credentials that they created may still work. Someone
            who can search the audit log can repeat the report with this page's address or the command below.
          </div>
        </ErrorAlert>
      )}
      <Caveats header="Not searched" items={report.notSearched} />
      <PartTable part={values} items={report.values.filter(({ state }) => state !== 'changed')} complete={complete} />
      {changed.length > 0 && (
        <Alert header="Values with a new version since they were read or stored">
          Rotate these too if the new version still contains a secret that they know.
          <Lines items={changed.map(({ type, name, region }) => `${name} (${type}, ${region})`)} />
        </Alert>
      )}
      <Caveats header="Not checked" items={[...report.notChecked, ...used.notChecked]} />
      <PartTable part={notEnded} items={report.notEnded} complete={complete} />
      <PartTable part={dependents} items={report.dependents} complete={complete} />
      <PartTable part={keys} items={report.keys} complete={complete} />
      <PartTable part={addresses} items={used.items} complete={complete && used.notChecked.length === 0} />
      {loading && <Loading what="the report" />}
      {complete && report.since && <Box>The audit log reaches back to {formatTime(report.since)}.</Box>}
    </SpaceBetween>
  );
}
