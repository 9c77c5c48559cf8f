import { useRef, useState } from 'react';
import { serverNow } from '../api/clock';
import { ActionDialog } from '../keys/ActionDialog';
import { useSession } from '../session/context';
import { useOverwrite } from '../ui/useOverwrite';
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
  revisionOf,
  type ParameterMetadata,
} from './api';

interface Props {
  metadata: ParameterMetadata;
  readable: boolean;
  /** The version to store again. */
  earlier?: Pick<ParameterMetadata, 'Version' | 'Type' | 'KeyId'>;
  onClose: () => void;
}

/** What PutParameter sets even if it was not edited. */
function settingsOf({ Type, KeyId, DataType }: Pick<ParameterMetadata, 'Type' | 'KeyId' | 'DataType'>) {
  return { 'the type': Type, 'the key': KeyId, 'the data type': DataType };
}

/** Allows for the precision of the server's time. */
const clockMarginMs = 2000;

/** The description and the key belong to a version, so they can change only together with the value. */
export function UpdateDialog({ metadata, readable, earlier, onClose }: Props) {
  const { client, identity } = useSession();
  const { Name, Tier, DataType, Description = '', Version } = metadata;
  // An earlier value must not lose its encryption, nor the parameter its key.
  const { Type, KeyId } = earlier && metadata.Type !== 'SecureString' ? earlier : metadata;
  /** When the last attempt ended, and the version that it followed. */
  const attempt = useRef({ time: 0, after: 0 });
  const latest = useRef(Version);
  const draft = useDraftValue({
    maxBytes: maxValueBytes(Tier),
    opened: revisionOf(metadata),
    currentVersion: async () => {
      const now = await describeParameter(client, Name);
      latest.current = now.Version;
      // PutParameter has no request token, so only its author, time and number tell whose a version is.
      const own =
        now.LastModifiedUser === identity.arn &&
        now.LastModifiedDate * 1000 < attempt.current.time + clockMarginMs &&
        now.Version <= attempt.current.after + 1;
      return { version: revisionOf(now), own };
    },
    read: readable ? readCall(Name, earlier?.Version) : undefined,
    earlier: earlier?.Version.toString(),
  });
  const follows = (output: unknown) => (output as { Version: number }).Version <= latest.current + 1;
  const [description, setDescription] = useState(Description);
  const [key, setKey] = useState(KeyId === defaultKey ? undefined : KeyId);
  const chosenKey = Type === 'SecureString' ? (key?.trim() ?? defaultKey) : undefined;
  const all = (now: ParameterMetadata) => ({ ...settingsOf(now), 'the description': now.Description ?? '' });
  const overwrite = useOverwrite(all(metadata), async () => all(await describeParameter(client, Name)));
  const edited = overwrite.edited(all({ ...metadata, Description: description }));
  const wanted = overwrite.sets({ ...edited, ...settingsOf({ Type, KeyId: chosenKey, DataType }) });
  // A new version inherits the key, so the call names even the default key.
  const call = parameterCall('PutParameter', {
    Name,
    Overwrite: true,
    Value: draft.value,
    Type,
    KeyId: chosenKey,
    Tier,
    DataType: DataType === 'text' ? undefined : DataType,
    Description: edited['the description'],
  });
  return (
    <ActionDialog
      title={earlier ? `Store version ${earlier.Version} of ${Name} again` : `Store a new value of ${Name}`}
      size="large"
      before={() => wanted.before().then(draft.check)}
      onWritten={() => {
        wanted.onWritten();
        attempt.current = { time: serverNow(), after: latest.current };
      }}
      after={(output) => Promise.resolve(follows(output) ? undefined : overtaken(Name))}
      submit="Store value"
      done={`The new value of ${Name} is stored.`}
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
