import { useRef, useState } from 'react';
import { ActionDialog } from '../keys/ActionDialog';
import { useSession } from '../session/context';
import { useOverwrite } from '../ui/useOverwrite';
import { descriptionError, DescriptionField } from '../values/fields';
import { useDraftValue } from '../values/useDraftValue';
import { overtaken, useVersionCheck } from '../values/useVersionCheck';
import { readValue } from '../values/Value';
import {
  describeParameter,
  maxDescriptionLength,
  maxValueBytes,
  parameterCall,
  readCall,
  revisionOf,
  type ParameterMetadata,
} from './api';
import { useProtection, type Protection } from './useProtection';

interface Props {
  metadata: ParameterMetadata;
  readable: boolean;
  /** The version to store again. */
  earlier?: Protection & { Version: number };
  onClose: () => void;
}

/** What PutParameter sets even if it was not edited. */
function settingsOf({ Type, KeyId, DataType }: Pick<ParameterMetadata, 'Type' | 'KeyId' | 'DataType'>) {
  return { 'the type': Type, 'the key': KeyId, 'the data type': DataType };
}

/** The description and the key belong to a version, so they can change only together with the value. */
export function UpdateDialog({ metadata, readable, earlier, onClose }: Props) {
  const { client, identity } = useSession();
  const { Name, Tier, DataType, Description = '', Version } = metadata;
  // An earlier value must not lose its encryption, nor the parameter its key.
  const protection = useProtection(metadata, earlier && metadata.Type !== 'SecureString' ? earlier : metadata);
  const { Type, KeyId } = protection;
  const latest = useRef(Version);
  /** The version that the last attempt may have stored. */
  const attempted = useRef(0);
  const versions = useVersionCheck(revisionOf(metadata), async () => {
    const now = await describeParameter(client, Name);
    latest.current = now.Version;
    // PutParameter has no request token, so only its value could show that a version is this dialog's.
    const maybeOwn = now.LastModifiedUser === identity.arn && now.Version === attempted.current;
    return { version: revisionOf(now), own: maybeOwn && 'maybe' };
  });
  const draft = useDraftValue({ maxBytes: maxValueBytes(Tier), versions, read: readable ? readCall(Name) : undefined });
  const earlierValue = useRef<string>(undefined);
  const follows = (output: unknown) => (output as { Version: number }).Version <= latest.current + 1;
  const [description, setDescription] = useState(Description);
  const all = (now: ParameterMetadata) => ({ ...settingsOf(now), 'the description': now.Description ?? '' });
  const overwrite = useOverwrite(all(metadata), async () => all(await describeParameter(client, Name)));
  const edited = overwrite.edited(all({ ...metadata, Description: description }));
  const wanted = overwrite.sets({ ...edited, ...settingsOf({ Type, KeyId, DataType }) });
  // A new version inherits the key, so the call names even the default key.
  const put = (Value: string) =>
    parameterCall('PutParameter', {
      Name,
      Overwrite: true,
      Value,
      Type,
      KeyId,
      Tier,
      DataType: DataType === 'text' ? undefined : DataType,
      Description: edited['the description'],
    });
  const before = async () => {
    if (earlier) earlierValue.current ??= (await readValue(client, readCall(Name, earlier.Version))).text;
    await wanted.before();
    await versions.check();
  };
  const blocked = earlier ? versions.blocked : draft.blocked;
  return (
    <ActionDialog
      title={earlier ? `Store version ${earlier.Version} of ${Name} again` : `Store a new value of ${Name}`}
      size="large"
      before={before}
      onWritten={() => {
        wanted.onWritten();
        attempted.current = latest.current + 1;
      }}
      after={(output) => Promise.resolve(follows(output) ? undefined : overtaken(Name))}
      submit={earlier ? 'Make current' : 'Store value'}
      done={earlier ? `Version ${earlier.Version} of ${Name} is stored again.` : `The new value of ${Name} is stored.`}
      calls={[{ ...put(draft.value), confidential: 'Value' }]}
      currentCalls={() => [put(earlierValue.current ?? draft.value)]}
      blocked={blocked ?? descriptionError(description, maxDescriptionLength) ?? protection.blocked}
      onClose={onClose}
    >
      <div>
        This replaces the whole value for readers at once. Version {Version} stays in the history, with its labels.
        {earlier && ` Copying version ${earlier.Version} is recorded as a read by you.`}
      </div>
      {earlier ? versions.checkbox : draft.editor}
      <DescriptionField maxLength={maxDescriptionLength} value={description} onChange={setDescription} />
      {protection.fields}
    </ActionDialog>
  );
}
