import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import FormField from '@cloudscape-design/components/form-field';
import Modal from '@cloudscape-design/components/modal';
import RadioGroup from '@cloudscape-design/components/radio-group';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import { Reveal } from '../ui/Reveal';
import type { Statement } from './document';
import { PrincipalPicker } from './PrincipalInput';
import { allowAudit, denyUse, type KeyKind } from './templates';
import { usePrincipals } from './usePrincipals';

const templates = [
  {
    value: 'audit',
    label: 'Allow audit',
    description: "Read the key's settings, policy and grants.",
    build: allowAudit,
  },
  { value: 'deny', label: 'Deny use', description: 'This overrides all other policies and grants.', build: denyUse },
];

interface Props {
  kind: KeyKind;
  onAdd: (statement: Statement) => void;
  onDismiss: () => void;
}

export function AddStatementDialog({ kind, onAdd, onDismiss }: Props) {
  const principals = usePrincipals();
  const [template, setTemplate] = useState('audit');
  const [arns, setArns] = useState<string[]>([]);
  const [refusal, setRefusal] = useState<object>();
  const add = () => {
    const statement = templates.find(({ value }) => value === template)?.build(arns, kind);
    if (statement && arns.length > 0) onAdd(statement);
    else setRefusal({});
  };
  const footer = (
    <Box float="right">
      <SpaceBetween direction="horizontal" size="xs">
        <Button variant="link" onClick={onDismiss}>
          Cancel
        </Button>
        <Button variant="primary" onClick={add}>
          Add to draft
        </Button>
      </SpaceBetween>
    </Box>
  );
  return (
    <Modal visible header="Add a statement" footer={footer} onDismiss={onDismiss}>
      <SpaceBetween size="l">
        <Reveal cause={refusal}>
          <PrincipalPicker
            label="Who"
            errorText={refusal && arns.length === 0 ? 'Choose at least one role, user or account.' : undefined}
            principals={principals}
            value={arns}
            onChange={setArns}
          />
        </Reveal>
        <FormField
          label="What"
          description="To let someone use or administer the key, share it under “Who can use it”."
        >
          <RadioGroup items={templates} value={template} onChange={({ detail }) => setTemplate(detail.value)} />
        </FormField>
      </SpaceBetween>
    </Modal>
  );
}
