import Alert from '@cloudscape-design/components/alert';
import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState, type ReactNode } from 'react';
import { isApplication, PrincipalName } from '../policy/PrincipalName';
import { CamelCase } from '../ui/CamelCase';
import { Empty } from '../ui/Empty';
import { ErrorAlert } from '../ui/ErrorAlert';
import { Loading } from '../ui/Loaded';
import { MissingAlert } from '../ui/MissingAlert';
import { ResourceLink } from '../ui/ResourceLink';
import { Table, type TableProps } from '../ui/Table';
import { Time } from '../ui/Time';
import { useNarrow } from '../ui/useNarrow';
import { EventDialog } from './EventDialog';
import { Outcome } from './Outcome';
import { Person } from './Person';
import { callerOf, viaService, wasDenied, type AuditEvent } from './record';
import { describeFound, hasGaps, type useEvents } from './useEvents';

type Column = TableProps.ColumnDefinition<AuditEvent>;

const accountColumn: Column = {
  header: 'Account',
  cell: ({ recipientAccountId, awsRegion }) => (
    <>
      <span className="nowrap">{recipientAccountId ?? '–'}</span>
      <Box variant="small" display="block">
        {awsRegion}
      </Box>
    </>
  ),
};

const personColumn: Column = {
  header: 'Verified person',
  minWidth: 180,
  cell: ({ userIdentity }) => (userIdentity?.kmsdPerson ? <Person person={userIdentity.kmsdPerson} /> : '–'),
};

function Caller({ event }: { event: AuditEvent }) {
  const service = viaService(event);
  // A session's name adds nothing to the verified person.
  const isPersonsSession = event.userIdentity?.kmsdPerson && event.userIdentity.type === 'AssumedRole';
  const role = event.userIdentity?.sessionContext?.sessionIssuer?.arn ?? '';
  const roleKind = isApplication(role) ? 'Application' : 'Role';
  return (
    <>
      <PrincipalName arn={callerOf(event)} kind={isPersonsSession ? roleKind : undefined} caller inline />
      {service && (
        <Box variant="small" display="block">
          via {service}
        </Box>
      )}
    </>
  );
}

function columns(open: (event: AuditEvent) => void, withPeople: boolean): Column[] {
  const opener = (event: AuditEvent, text: string, label?: string) => (
    <Button variant="inline-link" ariaLabel={label} onClick={() => open(event)}>
      <CamelCase text={text} />
    </Button>
  );
  const result = (event: AuditEvent) => (
    <span className="wrapping-row">
      <Outcome event={event} />
      {wasDenied(event) && opener(event, 'Why?', `Why? Explain the refusal of ${event.eventName}`)}
    </span>
  );
  const resources = ({ subjects, aliases = {} }: AuditEvent) =>
    subjects.map((arn, index) => (
      <div key={index}>
        <ResourceLink arn={arn} text={Object.hasOwn(aliases, arn) ? aliases[arn] : undefined} />
      </div>
    ));
  return [
    { header: 'Event', isRowHeader: true, minWidth: 190, cell: (event) => opener(event, event.eventName) },
    { header: 'Result', minWidth: 150, cell: result },
    { header: 'Time', minWidth: withPeople ? 120 : 220, cell: ({ eventTime }) => <Time value={eventTime} /> },
    ...(withPeople ? [personColumn] : []),
    { header: 'Caller', minWidth: 150, cell: (event) => <Caller event={event} /> },
    { header: 'Resource', minWidth: 190, cell: (event) => (event.subjects.length > 0 ? resources(event) : '–') },
  ];
}

/** Puts an event's cells below each other, except for the empty ones. */
function stacked(all: Column[]): Column {
  return {
    header: 'Event',
    isRowHeader: true,
    cell: (event) =>
      all.map((column) => column.cell(event)).map((cell, index) => cell !== '–' && <div key={index}>{cell}</div>),
  };
}

interface Props {
  search: ReturnType<typeof useEvents>;
  filters: ReactNode;
  /** What to try if nothing was found. */
  advice: string;
  showAccounts?: boolean;
}

function Footer({ search: { data, more } }: Pick<Props, 'search'>) {
  if (!data) return null;
  return (
    <SpaceBetween size="xs" alignItems="center">
      {more.error && <ErrorAlert error={more.error} what="older events" />}
      <div role="status">
        <Box color="text-body-secondary" textAlign="center">
          {describeFound(data)}
        </Box>
      </div>
      {data.next && (
        <Button loading={more.running} onClick={() => more.run()}>
          Search older events
        </Button>
      )}
    </SpaceBetween>
  );
}

export function EventTable({ search, filters, advice, showAccounts = false }: Props) {
  const [opened, setOpened] = useState<AuditEvent>();
  const { data, error, loading, reload } = search;
  const narrow = useNarrow();
  const withPeople = data?.events.some(({ userIdentity }) => userIdentity?.kmsdPerson) ?? false;
  const all = [...columns(setOpened, withPeople), ...(showAccounts ? [accountColumn] : [])];
  const nothing = data?.next ? (
    <Empty title="No match among the newest events">Search older events, or narrow the search.</Empty>
  ) : (
    <Empty title={data && hasGaps(data) ? 'No match in the records that could be searched' : 'No events match'}>
      {advice}
    </Empty>
  );
  return (
    <SpaceBetween size="l">
      {error && <ErrorAlert error={error} what="the audit events" onRetry={reload} />}
      {data?.missing && <MissingAlert missing={data.missing} header="Some records were not searched" />}
      {data?.caveats?.map((text) => (
        <Alert key={text} type="warning" header="Events may be missing">
          {text}
        </Alert>
      ))}
      <Table
        ariaLabels={{ tableLabel: 'Audit events' }}
        header={filters}
        columnDefinitions={narrow ? [stacked(all)] : all}
        items={data?.events ?? []}
        empty={loading ? <Loading what="events" /> : data && nothing}
        footer={data && (data.events.length > 0 || data.next) ? <Footer search={search} /> : undefined}
      />
      {opened && <EventDialog event={opened} onClose={() => setOpened(undefined)} />}
    </SpaceBetween>
  );
}
