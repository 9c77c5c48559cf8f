import { useState } from 'react';
import { ActionDialog } from '../keys/ActionDialog';
import { useSession } from '../session/context';
import { descriptionError, DescriptionField } from '../values/fields';
import { keyError, KeyField } from '../values/KeyField';
import { overtaken, useDraftValue } from '../values/useDraftValue';
import {
  defaultKey,
  describeParameter,
  maxDescriptionLength,
  maxValueBytes,
  parameterCall,
  readCall,
  type ParameterMetadata,
} from './api';

interface Props {
  metadata: ParameterMetadata;
  readable: boolean;
  /** The version to store again. */
  earlier?: Pick<ParameterMetadata, 'Version' | 'Type' | 'KeyId'>;
  onClose: () => void;
}

/** The description and the key belong to a version, so they can change only together with the value. */
export function UpdateDialog({ metadata, readable, earlier, onClose }: Props) {
  const { client } = useSession();
  const { Name, Tier, DataType, Description = '', Version } = metadata;
  // An earlier value must not lose its encryption, nor the parameter its key.
  const { Type, KeyId } = earlier && metadata.Type !== 'SecureString' ? earlier : metadata;
  const draft = useDraftValue({
    maxBytes: maxValueBytes(Tier),
    opened: String(Version),
    currentVersion: async () => {
      const now = await describeParameter(client, Name);
      if (now.Type === metadata.Type && now.KeyId === metadata.KeyId) return String(now.Version);
      throw new Error('Somebody else has changed the type or the key meanwhile. Close this dialog, and start again.');
    },
    read: readable ? readCall(Name, earlier?.Version) : undefined,
    earlier: earlier?.Version.toString(),
  });
  const follows = (output: unknown) => (output as { Version: number }).Version === Number(draft.replaced) + 1;
  const [description, setDescription] = useState(Description);
  const [key, setKey] = useState(KeyId === defaultKey ? undefined : KeyId);
  // A new version inherits the key, so the call names even the default key.
  const call = parameterCall('PutParameter', {
    Name,
    Overwrite: true,
    Value: draft.value,
    Type,
    KeyId: Type === 'SecureString' ? (key?.trim() ?? defaultKey) : undefined,
    Tier,
    DataType: DataType === 'text' ? undefined : DataType,
    Description: description === Description ? undefined : description,
  });
  return (
    <ActionDialog
      title={earlier ? `Store version ${earlier.Version} again` : 'Store a new value'}
      size="large"
      before={() => draft.check()}
      after={(output) => Promise.resolve(follows(output) ? undefined : overtaken)}
      submit="Store value"
      done="The new value is stored."
      calls={[{ ...call, confidential: 'Value' }]}
      blocked={draft.blocked ?? descriptionError(description, maxDescriptionLength) ?? keyError(key)}
      onClose={onClose}
    >
      <div>
        This replaces the whole value for readers at once. Version {Version} stays in the history, with its labels.
      </div>
      {draft.editor}
      <DescriptionField maxLength={maxDescriptionLength} value={description} onChange={setDescription} />
      {Type === 'SecureString' && <KeyField defaultKey={defaultKey} value={key} onChange={setKey} />}
    </ActionDialog>
  );
}
