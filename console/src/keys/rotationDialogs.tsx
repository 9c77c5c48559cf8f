import { useState } from 'react';
import { ActionDialog, type DialogProps } from './ActionDialog';
import { DaysField, daysError, rotationPeriods } from './fields';
import type { Call } from './api';

export const defaultRotationDays = '365';

/** Older AWS CLIs have no option for the period, so it is left out where the default has the same effect. */
export function enableRotation(KeyId: string, days: string, current?: number): Call {
  const isDefault = days === defaultRotationDays && current === undefined;
  return {
    operation: 'EnableKeyRotation',
    input: { KeyId, RotationPeriodInDays: isDefault ? undefined : Number(days) },
  };
}

export function ScheduleDialog({ subject: { metadata, rotation }, onClose }: DialogProps) {
  const [days, setDays] = useState(String(rotation?.RotationPeriodInDays ?? defaultRotationDays));
  const error = daysError(days, rotationPeriods);
  // A user who may not read the schedule cannot know that there is none.
  const current = rotation ? rotation.RotationPeriodInDays : 0;
  return (
    <ActionDialog
      title="Automatic rotation"
      submit="Save"
      done={`The key rotates every ${days} days.`}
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
      title="Turn off automatic rotation?"
      submit="Turn off"
      done="Automatic rotation is off."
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
      done="The rotation has started."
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
