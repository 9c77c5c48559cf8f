import Alert from '@cloudscape-design/components/alert';
import { useState } from 'react';
import { ActionDialog } from '../keys/ActionDialog';
import { descriptionError, DescriptionField, valueError, ValueField } from '../values/fields';
import { keyError, KeyField } from '../values/KeyField';
import { defaultKey, maxDescriptionLength, maxValueBytes, secretCall, type SecretMetadata } from './api';
import { useRequestToken } from './useRequestToken';

export function NewValueDialog({ arn, onClose }: { arn: string; onClose: () => void }) {
  const [value, setValue] = useState('');
  const ClientRequestToken = useRequestToken(value);
  const call = secretCall('PutSecretValue', { SecretId: arn, SecretString: value, ClientRequestToken });
  return (
    <ActionDialog
      title="Store a new value"
      submit="Store value"
      done="The new value is stored."
      calls={[{ ...call, confidential: 'SecretString' }]}
      blocked={valueError(value, maxValueBytes)}
      onClose={onClose}
    >
      <div>Readers get the new value at once. The current one stays readable with the label AWSPREVIOUS.</div>
      <ValueField label="New value" maxBytes={maxValueBytes} value={value} onChange={setValue} />
    </ActionDialog>
  );
}

export function EditDialog({ metadata, onClose }: { metadata: SecretMetadata; onClose: () => void }) {
  const { ARN, Description = '', KmsKeyId = defaultKey } = metadata;
  const [description, setDescription] = useState(Description);
  const [key, setKey] = useState(KmsKeyId === defaultKey ? undefined : KmsKeyId);
  const chosen = key?.trim() ?? defaultKey;
  const changes = {
    ...(description !== Description && { Description: description }),
    ...(chosen !== KmsKeyId && { KmsKeyId: chosen }),
  };
  const unchanged = Object.keys(changes).length === 0 ? 'Nothing has changed.' : undefined;
  return (
    <ActionDialog
      title="Edit secret"
      submit="Save"
      done="The secret is saved."
      calls={[secretCall('UpdateSecret', { SecretId: ARN, ...changes })]}
      blocked={descriptionError(description, maxDescriptionLength) ?? keyError(key) ?? unchanged}
      onClose={onClose}
    >
      <DescriptionField maxLength={maxDescriptionLength} value={description} onChange={setDescription} />
      <KeyField defaultKey={defaultKey} value={key} onChange={setKey} />
      {chosen !== KmsKeyId && (
        <Alert type="warning">
          The old key still opens the existing versions. To depend only on the new key, store a new value afterward.
        </Alert>
      )}
    </ActionDialog>
  );
}
