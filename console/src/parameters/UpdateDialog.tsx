import { useState } from 'react';
import { ActionDialog } from '../keys/ActionDialog';
import { descriptionError, DescriptionField, valueError, ValueField } from '../values/fields';
import { keyError, KeyField } from '../values/KeyField';
import { defaultKey, maxDescriptionLength, maxValueBytes, parameterCall, type ParameterMetadata } from './api';

/** The description and the key belong to a version, so they can change only together with the value. */
export function UpdateDialog({ metadata, onClose }: { metadata: ParameterMetadata; onClose: () => void }) {
  const { Name, Type, Tier, DataType, KeyId, Description = '', Version } = metadata;
  const [value, setValue] = useState('');
  const [description, setDescription] = useState(Description);
  const [key, setKey] = useState(KeyId === defaultKey ? undefined : KeyId);
  const maxBytes = maxValueBytes(Tier);
  // A new version inherits the key, so the call names even the default key.
  const call = parameterCall('PutParameter', {
    Name,
    Overwrite: true,
    Value: value,
    Type,
    KeyId: Type === 'SecureString' ? (key?.trim() ?? defaultKey) : undefined,
    Tier,
    DataType: DataType === 'text' ? undefined : DataType,
    Description: description === Description ? undefined : description,
  });
  return (
    <ActionDialog
      title="Store a new value"
      submit="Store value"
      done="The new value is stored."
      calls={[{ ...call, confidential: 'Value' }]}
      blocked={valueError(value, maxBytes) ?? descriptionError(description, maxDescriptionLength) ?? keyError(key)}
      onClose={onClose}
    >
      <div>Readers get the new value at once. Version {Version} stays in the history, with its labels.</div>
      <ValueField label="New value" maxBytes={maxBytes} value={value} onChange={setValue} />
      <DescriptionField maxLength={maxDescriptionLength} value={description} onChange={setDescription} />
      {Type === 'SecureString' && <KeyField defaultKey={defaultKey} value={key} onChange={setKey} />}
    </ActionDialog>
  );
}
