import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import { AddStatementDialog } from './AddStatementDialog';
import { formatPolicy, isJsonObject, withStatement, type Statement } from './document';
import { PolicyField } from './PolicyField';
import type { KeyKind } from './templates';
import { usePolicyCheck } from './usePolicyCheck';

interface Props {
  kind: KeyKind;
  /** Absent for a key that does not exist yet. */
  keyArn?: string;
  value: string;
  onChange: (value: string) => void;
}

export function KeyPolicyEditor({ kind, keyArn, value, onChange }: Props) {
  const check = usePolicyCheck(value, keyArn);
  const [adding, setAdding] = useState(false);
  const broken = { disabled: !isJsonObject(value), disabledReason: 'Correct the JSON first.' };
  const add = (statement: Statement) => {
    onChange(withStatement(value, statement));
    setAdding(false);
  };
  const actions = (
    <SpaceBetween direction="horizontal" size="xs">
      <Button {...broken} onClick={() => onChange(formatPolicy(value))}>
        Format
      </Button>
      <Button {...broken} iconName="add-plus" onClick={() => setAdding(true)}>
        Add statement
      </Button>
    </SpaceBetween>
  );
  const { deletedPrincipals, policyWithoutDeleted: cleaned } = check;
  const drop = cleaned && <Button onClick={() => onChange(formatPolicy(cleaned))}>Drop them</Button>;
  return (
    <Container header={<Header actions={actions}>Key policy</Header>}>
      <SpaceBetween size="s">
        <PolicyField label="Key policy" value={value} onChange={onChange} check={check} />
        {deletedPrincipals && (
          <Alert type="warning" header="The policy names users or roles that have been deleted" action={drop}>
            It cannot be saved with them: {deletedPrincipals.join(', ')}.
          </Alert>
        )}
      </SpaceBetween>
      {adding && <AddStatementDialog kind={kind} onAdd={add} onDismiss={() => setAdding(false)} />}
    </Container>
  );
}
