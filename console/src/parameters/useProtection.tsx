import Alert from '@cloudscape-design/components/alert';
import FormField from '@cloudscape-design/components/form-field';
import RadioGroup from '@cloudscape-design/components/radio-group';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import { GetParameterProtection } from '../api/admin.gen';
import { useSession } from '../session/context';
import { useLoad } from '../ui/useLoad';
import { chosenKey, keyError, KeyField } from '../values/KeyField';
import { shortKeyName } from '../values/KeyName';
import { defaultKey, type ParameterMetadata } from './api';

export type Protection = Pick<ParameterMetadata, 'Type' | 'KeyId'>;

const secure = 'SecureString';

function describe({ Type, KeyId }: Protection): string {
  return KeyId ? `a ${Type} under ${shortKeyName(KeyId)}` : `a ${Type} without a key`;
}

/**
 * Holds the type and key of a new version. Whoever may overwrite a parameter can weaken them, and so read the values
 * that others store later. The strongest ones in its history are therefore preselected, and otherwise `inherited`.
 */
export function useProtection(metadata: ParameterMetadata, inherited: Protection) {
  const { client } = useSession();
  const { Name: name } = metadata;
  const history = useLoad((signal) => client.admin(GetParameterProtection, { name }, { signal }), [client, name]);
  const stronger = history.data?.stronger;
  const preselected = stronger ? { Type: secure, KeyId: stronger.keyId } : inherited;
  const [choice, setChoice] = useState<{ Type: string; key?: string }>();
  const { Type, key } = choice ?? {
    Type: preselected.Type,
    key: preselected.KeyId === defaultKey ? undefined : preselected.KeyId,
  };
  const fields = (stronger ?? history.error ?? Type === secure) && (
    <SpaceBetween size="m">
      {stronger && (
        <Alert key="weakened" type="warning" header="The parameter was once better protected">
          <span className="wrap">
            Version {stronger.version} is {describe(preselected)}, and the current one is {describe(metadata)}. The
            stronger protection is preselected.
          </span>
        </Alert>
      )}
      {history.error && (
        <Alert key="unchecked" type="warning">
          It could not be checked whether an earlier version was better protected. The new one will be{' '}
          {describe({ Type, KeyId: Type === secure ? (key ?? defaultKey) : undefined })}.
        </Alert>
      )}
      {stronger && metadata.Type !== secure && (
        <FormField key="type" label="Type">
          <RadioGroup
            items={[secure, metadata.Type].map((value) => ({ value, label: value }))}
            value={Type}
            onChange={({ detail }) => setChoice({ Type: detail.value, key })}
          />
        </FormField>
      )}
      {Type === secure && (
        <KeyField key="key" defaultKey={defaultKey} value={key} onChange={(next) => setChoice({ Type, key: next })} />
      )}
    </SpaceBetween>
  );
  const pending = history.loading ? 'The console is still checking the earlier versions.' : undefined;
  if (Type !== secure) return { Type, KeyId: undefined, fields, blocked: pending };
  return { Type, KeyId: chosenKey(key) ?? defaultKey, fields, blocked: pending ?? keyError(key) };
}
