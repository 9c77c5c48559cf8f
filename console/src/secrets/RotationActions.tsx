import Button from '@cloudscape-design/components/button';
import Checkbox from '@cloudscape-design/components/checkbox';
import FormField from '@cloudscape-design/components/form-field';
import Input from '@cloudscape-design/components/input';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import { ActionDialog } from '../keys/ActionDialog';
import { daysError } from '../keys/fields';
import { useSession } from '../session/context';
import { useModal } from '../ui/useModal';
import { mayChange, secretCall, type SecretProps } from './api';
import type { SecretDialogProps } from './dialogs';

const periods = { min: 1, max: 1000 };

function ScheduleDialog({ secret: { arn, metadata }, onClose }: SecretDialogProps) {
  const { region, identity } = useSession();
  const prefix = `arn:aws:lambda:${region}:${identity.account}:function:`;
  const rules = metadata?.RotationRules;
  const [name, setName] = useState(metadata?.RotationLambdaARN?.replace(prefix, '') ?? '');
  const [schedule, setSchedule] = useState(rules?.ScheduleExpression ?? String(rules?.AutomaticallyAfterDays ?? 30));
  const [now, setNow] = useState(false);
  const expression = /^(cron|rate)\(/.test(schedule);
  const error = expression ? undefined : daysError(schedule, periods);
  const call = secretCall('RotateSecret', {
    SecretId: arn,
    RotationLambdaARN: name.startsWith('arn:') ? name : prefix + name,
    RotationRules: expression
      ? { ScheduleExpression: schedule, Duration: rules?.Duration }
      : { AutomaticallyAfterDays: Number(schedule), Duration: rules?.Duration },
    RotateImmediately: now,
  });
  return (
    <ActionDialog
      title="Set up rotation"
      submit="Save"
      done="The rotation is saved."
      calls={[call]}
      blocked={name ? error : 'Enter a function.'}
      onClose={onClose}
    >
      <FormField
        label="Function"
        constraintText="One that an operator has registered. The built-in kmsd-random-password changes only the secret, and no database."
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

const confirmations = [
  {
    operation: 'CancelRotateSecret',
    submit: 'Turn off rotation',
    done: 'Rotation is off.',
    effect: 'The value no longer changes automatically. A rotation that is running may stay unfinished.',
  },
  {
    operation: 'RotateSecret',
    submit: 'Rotate now',
    done: 'The rotation has started.',
    effect: 'The function creates a new value, and readers get it when that has finished.',
  },
];

export function RotationActions({ secret, reload }: SecretProps) {
  const [dialog, open] = useModal(reload);
  const enabled = secret.metadata?.RotationEnabled;
  const confirm = ({ operation, submit, done, effect }: (typeof confirmations)[number]) =>
    open((onClose) => (
      <ActionDialog
        title={`${submit}?`}
        submit={submit}
        done={done}
        calls={[secretCall(operation, { SecretId: secret.arn })]}
        onClose={onClose}
      >
        <div>{effect}</div>
      </ActionDialog>
    ));
  return (
    <>
      <SpaceBetween direction="horizontal" size="xs">
        {confirmations
          .filter(({ operation }) => enabled && mayChange(secret, operation))
          .map((each) => (
            <Button key={each.operation} onClick={() => confirm(each)}>
              {each.submit}
            </Button>
          ))}
        {mayChange(secret, 'RotateSecret') && (
          <Button onClick={() => open((onClose) => <ScheduleDialog secret={secret} onClose={onClose} />)}>
            {enabled ? 'Edit rotation' : 'Set up rotation'}
          </Button>
        )}
      </SpaceBetween>
      {dialog}
    </>
  );
}
