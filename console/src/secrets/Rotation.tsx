import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import KeyValuePairs from '@cloudscape-design/components/key-value-pairs';
import Link from '@cloudscape-design/components/link';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import type { ReactNode } from 'react';
import type { SearchEventsRequest } from '../api/admin.gen';
import type { Client } from '../api/client';
import { serverNow } from '../api/clock';
import { searchEvents } from '../audit/search';
import { counted } from '../policy/words';
import { useSession } from '../session/context';
import { href } from '../shell/router';
import { Empty } from '../ui/Empty';
import { Time } from '../ui/Time';
import { useLoad } from '../ui/useLoad';
import type { SecretMetadata } from './api';

interface Props {
  metadata: SecretMetadata;
}

/** Returns the version of a rotation that is running or has failed. The API does not tell the two apart. */
export function pendingVersion(metadata: SecretMetadata): string | undefined {
  const versions = Object.entries(metadata.VersionIdsToStages ?? metadata.SecretVersionsToStages ?? {});
  return versions.find(([, stages]) => stages.includes('AWSPENDING') && !stages.includes('AWSCURRENT'))?.[0];
}

function unfinishedVersion(metadata: SecretMetadata): string | undefined {
  return metadata.RotationEnabled ? pendingVersion(metadata) : undefined;
}

function isOverdue({ NextRotationDate, DeletedDate }: SecretMetadata): boolean {
  return !DeletedDate && NextRotationDate !== undefined && NextRotationDate * 1000 < serverNow();
}

export function RotationState({ metadata }: Props) {
  if (!metadata.RotationEnabled) return <>Off</>;
  if (unfinishedVersion(metadata)) return <StatusIndicator type="warning">Not finished</StatusIndicator>;
  if (isOverdue(metadata)) return <StatusIndicator type="warning">Overdue</StatusIndicator>;
  return <StatusIndicator>{metadata.NextRotationDate ? 'Automatic' : 'On demand'}</StatusIndicator>;
}

/** Finds the latest failure since the last successful rotation. That of a rotation which was given up does not count. */
async function lastFailure(client: Client, metadata: SecretMetadata, signal: AbortSignal) {
  const pending = unfinishedVersion(metadata);
  const query: SearchEventsRequest = {
    resources: [metadata.ARN],
    operation: pending ? 'RotationFailed' : 'TestRotationFailed',
    since: metadata.LastRotatedDate,
    limit: 1,
  };
  const [failure] = (await searchEvents(client, query, { signal })).events;
  return !pending || failure?.serviceEventDetails?.versionId === pending ? failure : undefined;
}

/** Warns of a rotation that is late. With `audited`, it takes the reason from the audit log. */
export function RotationNotice({ metadata, audited, reload }: Props & { audited: boolean; reload: () => void }) {
  const { client } = useSession();
  const pending = unfinishedVersion(metadata) !== undefined;
  const { data: failure } = useLoad(
    async (signal) => (audited ? lastFailure(client, metadata, signal) : undefined),
    [client, metadata, audited],
  );
  const again = <Button onClick={reload}>Check again</Button>;
  if (!failure) {
    return (
      <Alert type="warning" header={pending ? 'A rotation has not finished' : 'The rotation is overdue'} action={again}>
        It is still running, or it has failed. If the function did not respond to an earlier attempt, the next one waits
        for up to five minutes. The audit event RotationFailed gives the reason for a failure.
      </Alert>
    );
  }
  return (
    <Alert type="error" header="The rotation has failed" action={again}>
      <div className="wrap">{failure.serviceEventDetails?.reason}</div>
      The last attempt was <Time value={failure.eventTime} relative />.{' '}
      <Link variant="primary" href={href('/audit', { eventId: failure.eventID })}>
        Show its audit event
      </Link>
    </Alert>
  );
}

export function isRotationLate(metadata: SecretMetadata): boolean {
  return unfinishedVersion(metadata) !== undefined || isOverdue(metadata);
}

function schedule({ RotationRules: rules = {} }: SecretMetadata): string {
  const days = rules.AutomaticallyAfterDays;
  const when = rules.ScheduleExpression ?? (days ? `Every ${counted(days, 'day')}` : 'None');
  return rules.Duration ? `${when}, within ${rules.Duration}` : when;
}

export function RotationTab({ metadata, actions }: Props & { actions: ReactNode }) {
  const name = metadata.RotationLambdaARN?.split(':function:').at(-1);
  const items = [
    { label: 'State', value: <RotationState metadata={metadata} /> },
    { label: 'Schedule', value: schedule(metadata) },
    { label: 'Function', value: <span title={metadata.RotationLambdaARN}>{name}</span> },
    { label: 'Last rotation', value: <Time value={metadata.LastRotatedDate} /> },
    { label: 'Next rotation, at the latest', value: <Time value={metadata.NextRotationDate} /> },
    { label: 'Pending version', value: unfinishedVersion(metadata) ?? '–' },
  ];
  return (
    <Container header={<Header actions={actions}>Rotation</Header>}>
      {metadata.RotationEnabled ? (
        <KeyValuePairs columns={3} items={items} />
      ) : (
        <Empty title="Rotation is off">The value changes only when somebody stores a new one.</Empty>
      )}
    </Container>
  );
}
