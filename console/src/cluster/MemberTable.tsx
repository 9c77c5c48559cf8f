import Box from '@cloudscape-design/components/box';
import Header from '@cloudscape-design/components/header';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import type { ReactNode } from 'react';
import type { Member, Volume } from '../api/admin.gen';
import { formatBytes, formatCount, formatRelative } from '../ui/format';
import { Table, type TableProps } from '../ui/Table';
import { Time } from '../ui/Time';
import { byName, nameOf } from './status';

const roles: Record<string, string | undefined> = { leader: 'Leader', voter: 'Voter', nonvoter: 'Non-voter' };

function Detail({ children }: { children: ReactNode }) {
  return (
    <Box variant="small" display="block">
      {children}
    </Box>
  );
}

function duration(ms: number): string {
  if (ms < 1000) return `${ms} ms`;
  return ms < 120_000 ? `${(ms / 1000).toFixed(1)} s` : `${formatCount(Math.round(ms / 60_000))} min`;
}

function health({ healthy, notReady = [], lastContactMilliseconds: contact }: Member) {
  if (healthy && notReady.length === 0) return <StatusIndicator>Healthy</StatusIndicator>;
  const silence = contact === undefined ? 'No contact' : `Last contact ${duration(contact)} ago`;
  return (
    <>
      <StatusIndicator type="error">{notReady.length > 0 ? 'Not ready' : 'Unhealthy'}</StatusIndicator>
      <Detail>{notReady.join('; ') || silence}</Detail>
    </>
  );
}

function disk({ holds, freeBytes, sizeBytes, full }: Volume) {
  return (
    <div key={holds?.join()}>
      {formatBytes(freeBytes)} free ({Math.floor((100 * freeBytes) / Math.max(sizeBytes, 1))}%)
      <Detail>
        {holds?.join(' and ')}
        {full && `, full ${formatRelative(full)}`}
      </Detail>
    </div>
  );
}

function certificates({ certificateExpires: node, apiCertificateExpires: api }: Member) {
  if (!node && !api) return '–';
  return (
    <div className="nowrap">
      API: <Time value={api} relative />
      <Detail>
        Node: <Time value={node} relative />
      </Detail>
    </div>
  );
}

function lease({ leaseMilliseconds: ms }: Member): string {
  if (ms === undefined) return '–';
  return ms > 0 ? duration(ms) : 'None';
}

const columns: TableProps.ColumnDefinition<Member>[] = [
  {
    header: 'Name',
    isRowHeader: true,
    minWidth: 170,
    cell: (member) => (
      <div className="wrap">
        <Box variant="strong">{nameOf(member)}</Box>
        <Detail>{member.address}</Detail>
        {member.site && <Detail>Site {member.site}</Detail>}
      </div>
    ),
  },
  { header: 'Health', minWidth: 140, cell: health },
  { header: 'Role', cell: ({ role }) => <span className="nowrap">{roles[role] ?? role}</span> },
  { header: 'Lag (entries)', cell: ({ lagEntries: lag }) => (lag === undefined ? '–' : formatCount(lag)) },
  { header: 'Read lease', cell: (member) => <span className="nowrap">{lease(member)}</span> },
  { header: 'Disk', minWidth: 170, cell: ({ volumes }) => volumes?.map(disk) ?? '–' },
  { header: 'Certificates expire', cell: certificates },
  { header: 'Release', minWidth: 120, cell: ({ release }) => <span className="wrap">{release ?? '–'}</span> },
];

export function MemberTable({ members, description }: { members: Member[]; description?: string }) {
  return (
    <Table
      header={
        <Header counter={`(${members.length})`} description={description}>
          Members
        </Header>
      }
      ariaLabels={{ tableLabel: 'Members' }}
      trackBy="memberId"
      columnDefinitions={columns}
      items={byName(members)}
    />
  );
}
