import Button from '@cloudscape-design/components/button';
import Header from '@cloudscape-design/components/header';
import Table, { type TableProps } from '@cloudscape-design/components/table';
import { useState } from 'react';
import { Empty } from '../../ui/Empty';
import { ActionDialog, type DialogProps } from '../ActionDialog';
import { aliasError, AliasField, fullAlias } from '../fields';
import { useDialog } from '../useDialog';
import type { KeyProps } from '../useKey';

function AddDialog({ subject, onClose }: DialogProps) {
  const [typed, setTyped] = useState('');
  const error = aliasError(typed);
  const input = { AliasName: fullAlias(typed), TargetKeyId: subject.metadata.KeyId };
  return (
    <ActionDialog
      title="Add an alias"
      submit="Add"
      done={`${input.AliasName} now refers to this key.`}
      calls={error ? [] : [{ operation: 'CreateAlias', input }]}
      blocked={error}
      onClose={onClose}
    >
      <AliasField value={typed} onChange={setTyped} error={typed && error} />
    </ActionDialog>
  );
}

function DeleteDialog({ alias, onClose }: DialogProps & { alias: string }) {
  const calls = [{ operation: 'DeleteAlias', input: { AliasName: alias } }];
  return (
    <ActionDialog
      title={`Delete ${alias}?`}
      submit="Delete alias"
      done={`${alias} is deleted.`}
      calls={calls}
      onClose={onClose}
    >
      <div>
        Applications that use this alias will fail, and policies that test for it will no longer match. The key stays.
      </div>
    </ActionDialog>
  );
}

export function Aliases(props: KeyProps) {
  const { aliases, offers } = props.subject;
  const [dialog, open] = useDialog(props);
  const remove = (alias: string) => (
    <Button
      variant="inline-link"
      wrapText={false}
      ariaLabel={`Delete ${alias}`}
      onClick={() => open((own) => <DeleteDialog {...own} alias={alias} />)}
    >
      Delete
    </Button>
  );
  const columns: TableProps.ColumnDefinition<{ alias: string }>[] = [
    { header: 'Alias', isRowHeader: true, cell: ({ alias }) => <span className="wrap">{alias}</span> },
  ];
  if (offers('kms:DeleteAlias')) columns.push({ header: 'Actions', width: 110, cell: ({ alias }) => remove(alias) });
  const add = offers('kms:CreateAlias') && <Button onClick={() => open(AddDialog)}>Add alias</Button>;
  return (
    <div>
      <Table
        header={
          <Header counter={aliases && `(${aliases.length})`} actions={add}>
            Aliases
          </Header>
        }
        wrapLines
        ariaLabels={{ tableLabel: 'Aliases' }}
        columnDefinitions={columns}
        items={(aliases ?? []).map((alias) => ({ alias }))}
        trackBy="alias"
        empty={
          aliases ? (
            <Empty title="No aliases">An alias lets applications use a name instead of the key ID.</Empty>
          ) : (
            <Empty title="No permission">To see aliases, ask for kms:ListAliases.</Empty>
          )
        }
      />
      {dialog}
    </div>
  );
}
