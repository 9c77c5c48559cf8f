import Button from '@cloudscape-design/components/button';
import Checkbox from '@cloudscape-design/components/checkbox';
import FormField from '@cloudscape-design/components/form-field';
import Input from '@cloudscape-design/components/input';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState, type ReactNode } from 'react';
import { ActionDialog } from '../keys/ActionDialog';
import { daysError } from '../keys/fields';
import { useSession } from '../session/context';
import { useModal } from '../ui/useModal';
import { useOverwrite } from '../ui/useOverwrite';
import { nameOfSubject } from '../values/subject';
import { describeSecret, mayChange, secretCall, type Secret, type SecretMetadata, type SecretProps } from './api';
import type { SecretDialogProps } from './dialogs';
import { useUnfinished } from './useUnfinished';

const periods = { min: 1, max: 1000 };

function settingsOf({
  RotationEnabled = false,
  RotationLambdaARN,
  RotationRules: rules,
}: Partial<SecretMetadata> = {}) {
  return {
    'whether rotation is on': RotationEnabled,
    'the function': RotationLambdaARN,
    'the schedule': [rules?.ScheduleExpression ?? rules?.AutomaticallyAfterDays, rules?.Duration].join(),
  };
}

/** Every RotateSecret turns rotation on and runs the function, but it keeps a schedule that it omits. */
function useRotation({ arn, metadata }: Secret, changes: Partial<SecretMetadata> = {}) {
  const { client } = useSession();
  const overwrite = useOverwrite(settingsOf(metadata), async () => settingsOf(await describeSecret(client, arn)));
  const draft = settingsOf({ ...metadata, ...changes, RotationEnabled: true });
  const setsSchedule = 'the schedule' in overwrite.edited(draft);
  const wanted = Object.entries(draft).filter(([name]) => setsSchedule || name !== 'the schedule');
  const props = overwrite.sets(Object.fromEntries(wanted));
  // Matching settings do not show that the function has run.
  const applied = async () => ((await props.applied()) ? undefined : false);
  return { setsSchedule, props: { ...props, applied } };
}

function ScheduleDialog({ secret, onClose }: SecretDialogProps) {
  const { arn, metadata } = secret;
  const { region, identity } = useSession();
  const prefix = `arn:aws:lambda:${region}:${identity.account}:function:`;
  const rules = metadata?.RotationRules;
  const [name, setName] = useState(metadata?.RotationLambdaARN?.replace(prefix, '') ?? '');
  const [schedule, setSchedule] = useState(rules?.ScheduleExpression ?? String(rules?.AutomaticallyAfterDays ?? 30));
  const [now, setNow] = useState(false);
  const expression = /^(cron|rate)\(/.test(schedule);
  const error = expression ? undefined : daysError(schedule, periods);
  const RotationLambdaARN = name.startsWith('arn:') ? name : prefix + name;
  const RotationRules = expression
    ? { ScheduleExpression: schedule, Duration: rules?.Duration }
    : { AutomaticallyAfterDays: Number(schedule), Duration: rules?.Duration };
  const { setsSchedule, props } = useRotation(secret, { RotationLambdaARN, RotationRules });
  const unfinished = useUnfinished(secret);
  const call = secretCall('RotateSecret', {
    SecretId: arn,
    RotationLambdaARN,
    RotationRules: setsSchedule ? RotationRules : undefined,
    RotateImmediately: now,
  });
  return (
    <ActionDialog
      {...props}
      title={`Set up rotation of ${nameOfSubject(secret)}`}
      submit="Save"
      done={`The rotation of ${nameOfSubject(secret)} is saved.`}
      calls={[...unfinished.calls, call]}
      blocked={(name ? error : 'Enter a function.') ?? unfinished.blocked}
      onClose={onClose}
    >
      {unfinished.notice}
      <FormField
        label="Function"
        constraintText="One that an operator has registered, or the built-in kmsd-random-password, which changes no database. In a value with fields, it needs the field password. For another field, enter kmsd-random-password:FIELD."
      >
        <Input value={name} spellcheck={false} onChange={({ detail }) => setName(detail.value.trim())} />
      </FormField>
      <FormField
        label="Schedule"
        constraintText="A number of days, or an expression such as cron(0 3 ? * SUN *)."
        errorText={error}
      >
        <Input value={schedule} onChange={({ detail }) => setSchedule(detail.value)} />
      </FormField>
      <Checkbox checked={now} onChange={({ detail }) => setNow(detail.checked)}>
        Also rotate now
      </Checkbox>
    </ActionDialog>
  );
}

function RotateDialog({ secret, onClose }: SecretDialogProps) {
  const unfinished = useUnfinished(secret);
  return (
    <ActionDialog
      {...useRotation(secret).props}
      title={`Rotate ${nameOfSubject(secret)} now?`}
      submit="Rotate now"
      done={`The rotation of ${nameOfSubject(secret)} has started.`}
      calls={[...unfinished.calls, secretCall('RotateSecret', { SecretId: secret.arn })]}
      blocked={unfinished.blocked}
      onClose={onClose}
    >
      <div>The function creates a new value, and readers get it when that has finished.</div>
      {unfinished.notice}
    </ActionDialog>
  );
}

function TurnOffDialog({ secret, onClose }: SecretDialogProps) {
  const { client } = useSession();
  return (
    <ActionDialog
      title={`Turn off rotation of ${nameOfSubject(secret)}?`}
      submit="Turn off rotation"
      done={`The rotation of ${nameOfSubject(secret)} is off.`}
      calls={[secretCall('CancelRotateSecret', { SecretId: secret.arn })]}
      applied={async () => !(await describeSecret(client, secret.arn)).RotationEnabled}
      onClose={onClose}
    >
      <div>The value no longer changes automatically. A rotation that is running may stay unfinished.</div>
    </ActionDialog>
  );
}

export function RotationActions({ secret, reload }: SecretProps) {
  const [dialog, open] = useModal(reload);
  const enabled = secret.metadata?.RotationEnabled;
  const offer = (operation: string, text: string, Dialog: (props: SecretDialogProps) => ReactNode) =>
    mayChange(secret, operation) && (
      <Button onClick={() => open((onClose) => <Dialog secret={secret} onClose={onClose} />)}>{text}</Button>
    );
  return (
    <>
      <SpaceBetween direction="horizontal" size="xs">
        {enabled && offer('CancelRotateSecret', 'Turn off rotation', TurnOffDialog)}
        {enabled && offer('RotateSecret', 'Rotate now', RotateDialog)}
        {offer('RotateSecret', enabled ? 'Edit rotation' : 'Set up rotation', ScheduleDialog)}
      </SpaceBetween>
      {dialog}
    </>
  );
}
