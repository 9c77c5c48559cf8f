import Alert from '@cloudscape-design/components/alert';
import FormField from '@cloudscape-design/components/form-field';
import Input from '@cloudscape-design/components/input';
import { useState } from 'react';
import { hasCode } from '../api/errors';
import { ActionDialog } from '../keys/ActionDialog';
import { useSession } from '../session/context';
import { useOverwrite } from '../ui/useOverwrite';
import { confidentialInput } from '../values/fields';
import { describeParameter, nameOf, parameterCall, revisionOf, type Parameter, type ParameterMetadata } from './api';

const settingsOf = (metadata?: ParameterMetadata) => ({ 'the parameter': metadata && revisionOf(metadata) });

function absentIfDeleted(error: unknown): undefined {
  if (!hasCode(error, 'ParameterNotFound')) throw error;
  return undefined;
}

export function DeleteDialog({ parameter, onClose }: { parameter: Parameter; onClose: () => void }) {
  const { client } = useSession();
  const name = nameOf(parameter);
  const read = async () => settingsOf(await describeParameter(client, name).catch(absentIfDeleted));
  const overwrite = useOverwrite(settingsOf(parameter.metadata), parameter.metadata && read);
  const [typed, setTyped] = useState('');
  return (
    <ActionDialog
      {...overwrite.sets(settingsOf())}
      title={`Delete ${name}?`}
      submit="Delete parameter"
      done={`The parameter ${name} is deleted.`}
      calls={[parameterCall('DeleteParameter', { Name: name })]}
      blocked={typed === name ? undefined : 'Enter the name to confirm.'}
      onClose={onClose}
    >
      <Alert type="warning">
        All its versions are deleted at once. Only an operator can restore them, from a backup.
      </Alert>
      <FormField label="To confirm, enter its name">
        <Input {...confidentialInput} value={typed} onChange={({ detail }) => setTyped(detail.value)} />
      </FormField>
    </ActionDialog>
  );
}
