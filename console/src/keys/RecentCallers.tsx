import Alert from '@cloudscape-design/components/alert';
import SpaceBetween from '@cloudscape-design/components/space-between';
import type { GetKeyActivityResponse, KeyCaller } from '../api/admin.gen';
import { serverNow } from '../api/clock';
import { recentDays } from '../policy/PeriodControl';
import { counted } from '../policy/words';
import { gaps, successes } from './activity';
import { CallerTable } from './CallerTable';
import { hasPublicKey } from './kinds';
import type { Key } from './useKey';

const days = recentDays;

/** Returns those who made a successful call that needs an enabled key, with only such calls. */
function users({ callers }: GetKeyActivityResponse): KeyCaller[] {
  return (callers ?? [])
    .map((caller) => ({
      ...caller,
      operations: (caller.operations ?? []).filter(
        ({ operation, cryptographic }) => cryptographic || operation === 'GetPublicKey',
      ),
    }))
    .filter(({ operations }) => successes(operations) > 0);
}

/** `warns` is set in a dialog that is about to stop the key. */
export function RecentCallers({
  subject,
  activity,
  warns,
}: {
  subject: Key;
  activity: GetKeyActivityResponse;
  warns: boolean;
}) {
  const callers = users(activity);
  const caveats = gaps(activity);
  if (callers.length > 0) {
    const count = `${caveats.length > 0 ? 'At least ' : ''}${counted(callers.length, 'caller')}`;
    return (
      <SpaceBetween size="xs">
        <Alert type={warns ? 'warning' : 'info'} header={`${count} used this key in the last ${days} days`}>
          {warns && 'Their calls will fail.'} {caveats.join(' ')}
        </Alert>
        <CallerTable variant="embedded" callers={callers} pageSize={5} cryptographic />
      </SpaceBetween>
    );
  }
  // The audit log may be kept for fewer days, and the key's own record then knows more.
  const usedLately = (subject.usage?.KeyLastUsage.Timestamp ?? 0) > serverNow() / 1000 - (days - 1) * 86_400;
  if (usedLately || caveats.length > 0) {
    return (
      <Alert type="warning" header="It is not known who uses this key">
        The audit log shows no caller. {caveats.join(' ')}
      </Alert>
    );
  }
  return (
    <Alert header={`The audit log shows no use in the last ${days} days`}>
      {hasPublicKey(subject.metadata) && 'Use of the public key is not recorded.'}
    </Alert>
  );
}
