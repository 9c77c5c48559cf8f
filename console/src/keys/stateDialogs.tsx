import Checkbox from '@cloudscape-design/components/checkbox';
import { useState } from 'react';
import { serverNow } from '../api/clock';
import { useSession } from '../session/context';
import { formatDate } from '../ui/format';
import { useOverwrite } from '../ui/useOverwrite';
import { ActionDialog, type DialogProps } from './ActionDialog';
import { describeKey } from './api';
import { daysError, DaysField, descriptionError, DescriptionField, waitingPeriods } from './fields';
import { KeyDescription } from './KeyDescription';
import { useImpact } from './useImpact';
import { WorkingReplicas } from './WorkingReplicas';

const checking = 'The console is still checking what depends on the key.';

export function DisableDialog({ subject, onClose }: DialogProps) {
  const impact = useImpact(subject);
  const calls = [{ operation: 'DisableKey', input: { KeyId: subject.metadata.KeyId } }];
  return (
    <ActionDialog
      title={`Disable ${subject.name}?`}
      submit="Disable key"
      done={`The key ${subject.name} is disabled.`}
      blocked={impact.loading ? checking : undefined}
      size="large"
      calls={calls}
      onClose={onClose}
    >
      <div>The key stops working on every node at once. You can enable it again at any time.</div>
      <WorkingReplicas metadata={subject.metadata} />
      <KeyDescription impact={impact} warns />
    </ActionDialog>
  );
}

export function EnableDialog({ subject, onClose }: DialogProps) {
  const calls = [{ operation: 'EnableKey', input: { KeyId: subject.metadata.KeyId } }];
  return (
    <ActionDialog
      title={`Enable ${subject.name}?`}
      submit="Enable key"
      done={`The key ${subject.name} is enabled.`}
      calls={calls}
      onClose={onClose}
    >
      <div>Everyone whom its policies and grants allow can use the key again.</div>
    </ActionDialog>
  );
}

/** Returns a function that reads whether the key's deletion is scheduled. */
function useScheduled({ metadata }: DialogProps['subject']) {
  const { client } = useSession();
  return async () =>
    ['PendingDeletion', 'PendingReplicaDeletion'].includes((await describeKey(client, metadata.Arn)).KeyState);
}

export function DeleteDialog({ subject, onClose }: DialogProps) {
  const isScheduled = useScheduled(subject);
  const impact = useImpact(subject);
  const { KeyId, MultiRegionConfiguration: related } = subject.metadata;
  const [days, setDays] = useState(String(waitingPeriods.max));
  const [confirmed, setConfirmed] = useState(false);
  const error = daysError(days, waitingPeriods);
  const hasReplicas = related?.MultiRegionKeyType === 'PRIMARY' && Boolean(related.ReplicaKeys?.length);
  const when =
    error || hasReplicas ? 'after the waiting period' : `on ${formatDate(serverNow() / 1000 + Number(days) * 86_400)}`;
  return (
    <ActionDialog
      title={`Schedule deletion of ${subject.name}?`}
      submit="Schedule deletion"
      done={`The key ${subject.name} is scheduled for deletion.`}
      size="large"
      calls={error ? [] : [{ operation: 'ScheduleKeyDeletion', input: { KeyId, PendingWindowInDays: Number(days) } }]}
      applied={isScheduled}
      blocked={
        (impact.loading ? checking : error) ?? (confirmed ? undefined : 'Confirm that you understand the consequence.')
      }
      onClose={onClose}
    >
      <div>
        The key stops working at once, and is destroyed {when}. Until then you can cancel the deletion.
        {hasReplicas && ' The waiting period starts when its replicas have been deleted.'}
      </div>
      <WorkingReplicas metadata={subject.metadata} />
      <KeyDescription impact={impact} warns />
      <DaysField label="Waiting period" range={waitingPeriods} value={days} onChange={setDays} />
      <Checkbox checked={confirmed} onChange={({ detail }) => setConfirmed(detail.checked)}>
        I understand that whatever depends on this key is lost when it is destroyed.
      </Checkbox>
    </ActionDialog>
  );
}

export function CancelDeletionDialog({ subject, onClose }: DialogProps) {
  const isScheduled = useScheduled(subject);
  return (
    <ActionDialog
      title={`Cancel the deletion of ${subject.name}?`}
      submit="Keep key"
      dismiss="Leave it scheduled"
      done={`The deletion of ${subject.name} is canceled. The key does not work until it is enabled.`}
      applied={async () => !(await isScheduled())}
      calls={[{ operation: 'CancelKeyDeletion', input: { KeyId: subject.metadata.KeyId } }]}
      onClose={onClose}
    >
      <div>The key will not be destroyed. It stays disabled until someone enables it.</div>
    </ActionDialog>
  );
}

export function DescriptionDialog({ subject: { name, metadata }, onClose }: DialogProps) {
  const { client } = useSession();
  const [text, setText] = useState(metadata.Description ?? '');
  const settings = (description = '') => ({ 'the description': description });
  const overwrite = useOverwrite(settings(metadata.Description), async () =>
    settings((await describeKey(client, metadata.Arn)).Description),
  );
  return (
    <ActionDialog
      {...overwrite.sets(settings(text))}
      title={`Edit description of ${name}`}
      submit="Save"
      done={`The description of ${name} is saved.`}
      calls={[{ operation: 'UpdateKeyDescription', input: { KeyId: metadata.KeyId, Description: text } }]}
      blocked={descriptionError(text)}
      onClose={onClose}
    >
      <DescriptionField value={text} onChange={setText} />
    </ActionDialog>
  );
}
