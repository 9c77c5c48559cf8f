import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { serverNow } from '../api/clock';
import { recentDays } from '../policy/PeriodControl';
import { counted } from '../policy/words';
import { formatRelative } from '../ui/format';
import { Loading } from '../ui/Loaded';
import type { Load } from '../ui/useLoad';
import { gaps, onlyCryptographic, type Activity } from './activity';
import { CallerTable } from './CallerTable';
import { DependentTable, type Impact } from './DependentTable';
import type { Key } from './useKey';

const days = recentDays;
const unknown = 'It is not known who uses this key';

function lastUse({ usage }: Key): string {
  if (!usage) return '';
  const { Timestamp, Operation = '' } = usage.KeyLastUsage;
  if (!Timestamp) return 'No use of the key has been recorded.';
  return `The key was last used ${formatRelative(Timestamp)}, for ${Operation}.`;
}

function RecentCallers({ subject, activity }: { subject: Key; activity: Load<Activity | undefined> }) {
  const { data, error, reload } = activity;
  if (error) {
    return (
      <Alert
        type="warning"
        header={unknown}
        action={
          <Button formAction="none" onClick={reload}>
            Retry
          </Button>
        }
      >
        <span className="wrap">
          The audit log could not be read: {error.message} {lastUse(subject)}
        </span>
      </Alert>
    );
  }
  if (!data) return <Loading what="who used the key" />;
  const callers = (onlyCryptographic(data).callers ?? []).filter((caller) => caller.lastUse);
  const caveats = gaps(data);
  if (callers.length > 0) {
    const count = `${caveats.length > 0 ? 'At least ' : ''}${counted(callers.length, 'caller')}`;
    return (
      <SpaceBetween size="xs">
        <Alert type="warning" header={`${count} used this key in the last ${days} days`}>
          Their calls will fail. {caveats.join(' ')}
        </Alert>
        <CallerTable variant="embedded" callers={callers} pageSize={5} cryptographic />
      </SpaceBetween>
    );
  }
  // The audit log may be kept for fewer days, and the key's own record then knows more.
  const usedLately = (subject.usage?.KeyLastUsage.Timestamp ?? 0) > serverNow() / 1000 - (days - 1) * 86_400;
  if (usedLately || caveats.length > 0) {
    return (
      <Alert type="warning" header={unknown}>
        The audit log shows no caller. {caveats.join(' ')} {lastUse(subject)}
      </Alert>
    );
  }
  return (
    <Alert header={`The audit log shows no use in the last ${days} days`}>
      {lastUse(subject)} Backups and archives may still need the key, and use of a public key is not recorded.
    </Alert>
  );
}

/** Shows who and what would notice if the key stopped working, or says that this is not known. */
export function RecentUse({ impact }: { impact: Impact }) {
  const { subject, activity } = impact;
  return (
    <SpaceBetween size="m">
      {subject.metadata.KeySpec === 'SYMMETRIC_DEFAULT' && <DependentTable impact={impact} warns />}
      {subject.offers('cloudtrail:LookupEvents') ? (
        <RecentCallers subject={subject} activity={activity} />
      ) : (
        <Alert type="warning" header={unknown}>
          Reading the audit log needs cloudtrail:LookupEvents. Ask someone who has it before you continue.{' '}
          {lastUse(subject)}
        </Alert>
      )}
    </SpaceBetween>
  );
}
