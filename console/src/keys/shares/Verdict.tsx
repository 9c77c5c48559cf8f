import Alert from '@cloudscape-design/components/alert';
import SpaceBetween from '@cloudscape-design/components/space-between';
import type { ChangeKeySharesRequest, ShareFinding } from '../../api/admin.gen';
import { useSession } from '../../session/context';
import { Code } from '../../ui/Code';
import { ErrorAlert } from '../../ui/ErrorAlert';
import { useLoad } from '../../ui/useLoad';
import { checkShares } from './api';

/** Checks a change that has been made, and says whether it had its effect. */
export function Verdict({ change }: { change: ChangeKeySharesRequest }) {
  const { client } = useSession();
  const { data, error, reload } = useLoad((signal) => checkShares(client, change, signal), [client, change]);
  const names = change.who.map(({ name }) => name).join(', ');
  const share = change.level === 'admin' ? 'administration share' : 'share';
  const done = `The ${share} of ${names} is ${change.remove ? 'removed' : 'saved'}`;
  if (error) return <ErrorAlert error={error} header={`${done}, but not checked`} onRetry={reload} />;
  if (!data) return <Alert header={done}>Checking their access.</Alert>;

  function outcome(confirmed: boolean, findings: ShareFinding[]): string {
    if (confirmed) return change.remove ? 'and that access has ended' : 'and in effect';
    if (findings.every(({ kind, note }) => note || kind === 'unchecked')) return 'but not checked everywhere';
    return change.remove ? 'but access remains' : 'but their access differs from it';
  }
  return (
    <Alert type={data.confirmed ? 'success' : 'warning'} header={`${done}, ${outcome(data.confirmed, data.findings)}`}>
      <SpaceBetween size="s">
        {data.findings.map(({ note, text, remedy }, index) => (
          <div key={index}>
            {note && 'Note: '}
            {text} {remedy?.startsWith('kmsd ') ? <Code text={remedy} label="Suggested command" /> : remedy}
          </div>
        ))}
      </SpaceBetween>
    </Alert>
  );
}
