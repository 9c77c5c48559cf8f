import Alert from '@cloudscape-design/components/alert';
import type { MissingRecords } from '../api/admin.gen';
import { formatTime } from './format';

const reasons: Record<string, string | undefined> = {
  beforeBackup: 'Records from before the cluster was restored from a backup',
  damagedTotals: 'Records that were deleted before the totals were rebuilt',
};

function describe({ nodeId, name, from, to, reason = '' }: MissingRecords): string {
  const node = name ?? nodeId;
  const whose = reasons[reason] ?? (node ? `Records of node ${node}` : 'Records of one node');
  return `${whose}${from ? ` since ${formatTime(from)}` : ''}${to ? ` until ${formatTime(to)}` : ''}`;
}

export function MissingAlert({ missing = [], header }: { missing?: MissingRecords[]; header: string }) {
  if (missing.length === 0) return null;
  return (
    <Alert type="warning" header={header}>
      {missing.map((gap, index) => (
        <div key={index}>{describe(gap)}.</div>
      ))}
      The records of a node that is down are included once it is back.
    </Alert>
  );
}
