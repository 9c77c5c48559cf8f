import { useState } from 'react';
import { useSession } from '../session/context';
import { useOverwrite } from '../ui/useOverwrite';
import { ActionDialog, type DialogProps } from './ActionDialog';
import { DaysField, daysError, rotationPeriods } from './fields';
import type { Call, RotationStatus } from './api';
import type { Key } from './useKey';

export const defaultRotationDays = '365';

/** Older AWS CLIs have no option for the period, so it is left out where the default has the same effect. */
export function enableRotation(KeyId: string, days: string, current?: number): Call {
  const isDefault = days === defaultRotationDays && current === undefined;
  return {
    operation: 'EnableKeyRotation',
    input: { KeyId, RotationPeriodInDays: isDefault ? undefined : Number(days) },
  };
}

/** Returns the props for a dialog that sets the period, or without one turns rotation off. */
function usePeriod({ metadata, rotation }: Key, days?: number) {
  const { client } = useSession();
  const settings = (period?: number) => ({ 'the automatic rotation': period });
  const read = async () =>
    settings((await client.kms<RotationStatus>('GetKeyRotationStatus', { KeyId: metadata.Arn })).RotationPeriodInDays);
  return useOverwrite(settings(rotation?.RotationPeriodInDays), rotation && read).sets(settings(days));
}

export function ScheduleDialog({ subject, onClose }: DialogProps) {
  const { name, metadata, rotation } = subject;
  const [days, setDays] = useState(String(rotation?.RotationPeriodInDays ?? defaultRotationDays));
  const error = daysError(days, rotationPeriods);
  // A user who may not read the schedule cannot know that there is none.
  const current = rotation ? rotation.RotationPeriodInDays : 0;
  return (
    <ActionDialog
      {...usePeriod(subject, Number(days))}
      title={`Automatic rotation of ${name}`}
      submit="Save"
      done={`The key ${name} rotates every ${days} days.`}
      calls={error ? [] : [enableRotation(metadata.KeyId, days, current)]}
      blocked={error}
      onClose={onClose}
    >
      <div>The key gets new material on a schedule. Its ID stays the same, and old ciphertexts still decrypt.</div>
      <DaysField label="Rotation period" range={rotationPeriods} value={days} onChange={setDays} />
    </ActionDialog>
  );
}

export function StopRotationDialog({ subject, onClose }: DialogProps) {
  return (
    <ActionDialog
      {...usePeriod(subject)}
      title={`Turn off automatic rotation of ${subject.name}?`}
      submit="Turn off"
      done={`Automatic rotation of ${subject.name} is off.`}
      calls={[{ operation: 'DisableKeyRotation', input: { KeyId: subject.metadata.KeyId } }]}
      onClose={onClose}
    >
      <div>The key keeps its current material until someone rotates it on demand.</div>
    </ActionDialog>
  );
}

export function RotateDialog({ subject: { name, metadata }, onClose }: DialogProps) {
  return (
    <ActionDialog
      title={`Rotate ${name} now?`}
      submit="Rotate"
      done={`The rotation of ${name} has started.`}
      calls={[{ operation: 'RotateKeyOnDemand', input: { KeyId: metadata.KeyId } }]}
      onClose={onClose}
    >
      <div>
        New data is encrypted with new key material. Old ciphertexts still decrypt, and applications need no change.
        {metadata.Origin === 'EXTERNAL' && ' The new material must have been imported already.'}
      </div>
      <div>A key can be rotated on demand 25 times. This does not move its automatic rotation.</div>
    </ActionDialog>
  );
}
