import Alert from '@cloudscape-design/components/alert';
import FormField from '@cloudscape-design/components/form-field';
import Input from '@cloudscape-design/components/input';
import { useState } from 'react';
import { ActionDialog } from '../keys/ActionDialog';
import { confidentialInput } from '../values/fields';
import { parameterCall } from './api';

export function DeleteDialog({ name, onClose }: { name: string; onClose: () => void }) {
  const [typed, setTyped] = useState('');
  return (
    <ActionDialog
      title={`Delete ${name}?`}
      submit="Delete parameter"
      done="The parameter is deleted."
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
