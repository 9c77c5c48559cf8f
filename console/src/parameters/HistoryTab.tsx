import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import type { TableProps } from '@cloudscape-design/components/table';
import type { Client } from '../api/client';
import { Commands } from '../keys/Commands';
import { PrincipalName } from '../policy/PrincipalName';
import { useSession } from '../session/context';
import { Empty } from '../ui/Empty';
import { ErrorAlert } from '../ui/ErrorAlert';
import { ListTable } from '../ui/ListTable';
import { Time } from '../ui/Time';
import { useModal } from '../ui/useModal';
import { readAll, type ListCall } from '../values/api';
import { Labels } from '../values/cells';
import { shortKeyName } from '../values/KeyName';
import { useRead } from '../values/useRead';
import { VersionValue } from '../values/Value';
import { VersionActions } from '../values/VersionActions';
import { nameOf, parameterCall, readCall, type Parameter, type ParameterMetadata } from './api';
import { UpdateDialog } from './UpdateDialog';

interface Version extends Pick<
  ParameterMetadata,
  'Version' | 'Type' | 'KeyId' | 'LastModifiedDate' | 'LastModifiedUser'
> {
  Labels?: string[];
}

/** Drops the values, which the call always returns. */
async function readHistory(client: Client, call: ListCall, signal: AbortSignal): Promise<Version[]> {
  const versions = await readAll<Version>(client, call, signal);
  return versions.map((version) => ({ ...version, Value: undefined }));
}

const columns: TableProps.ColumnDefinition<Version>[] = [
  { header: 'Version', isRowHeader: true, minWidth: 100, cell: (row) => row.Version },
  { header: 'Labels', minWidth: 130, cell: (row) => <Labels labels={row.Labels} /> },
  { header: 'Created', minWidth: 130, cell: (row) => <Time value={row.LastModifiedDate} relative /> },
  { header: 'By', minWidth: 160, cell: (row) => <PrincipalName caller arn={row.LastModifiedUser} inline /> },
  {
    header: 'Key',
    minWidth: 150,
    cell: ({ KeyId }) => <span className="wrap">{KeyId ? shortKeyName(KeyId) : '–'}</span>,
  },
];

function valueColumn(name: string): TableProps.ColumnDefinition<Version> {
  const cell = ({ Version: number }: Version) => {
    const call = readCall(name, number);
    return <VersionValue key={number} call={call} version={String(number)} />;
  };
  return { header: 'Value', minWidth: 130, cell };
}

/** GetParameterHistory returns the values of String parameters, so it waits for a click as GetParameter does. */
export function HistoryTab({ parameter, reload }: { parameter: Parameter; reload: () => void }) {
  const { client } = useSession();
  const { data, error, running, start } = useRead<Version[]>();
  const Name = nameOf(parameter);
  const call = { ...parameterCall('GetParameterHistory', { Name }), member: 'Parameters' };
  const [dialog, open] = useModal(reload);
  const metadata = parameter.offers('ssm:PutParameter') ? parameter.metadata : undefined;
  const cell = (row: Version) =>
    data?.some((other) => other.Version > row.Version) && (
      <VersionActions
        key={row.Version}
        version={String(row.Version)}
        reads={[readCall(Name, row.Version), readCall(Name)]}
        onMakeCurrent={
          metadata &&
          (() => open((onClose) => <UpdateDialog metadata={metadata} readable earlier={row} onClose={onClose} />))
        }
      />
    );
  const load = (
    <Button loading={running} onClick={() => start((signal) => readHistory(client, call, signal))}>
      Show history
    </Button>
  );
  return (
    <SpaceBetween size="l">
      {data ? (
        <ListTable
          noun="versions"
          header={<Header counter={`(${data.length})`}>History</Header>}
          items={data}
          columns={
            parameter.offers('ssm:GetParameter')
              ? [...columns, valueColumn(Name), { header: 'Actions', cell }]
              : columns
          }
          searched={['Version', 'Labels', 'LastModifiedUser']}
          sortedBy="Version"
          descending
          empty={<Empty title="No versions" />}
        />
      ) : (
        <Container header={<Header>History</Header>}>
          {error && <ErrorAlert error={error} what="the history" />}
          <Empty title="The history is not loaded yet" action={load}>
            The call that lists versions and labels also returns their values, so it is recorded as a read by you.
            Nothing is decrypted or shown.
          </Empty>
        </Container>
      )}
      <Commands calls={[call]} />
      {dialog}
    </SpaceBetween>
  );
}
