import Button from '@cloudscape-design/components/button';
import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import { useSession } from '../../session/context';
import { Empty } from '../../ui/Empty';
import { Table, type TableProps } from '../../ui/Table';
import { ActionDialog, type DialogProps } from '../ActionDialog';
import { listAliases } from '../api';
import { DeleteAliasDialog } from '../DeleteAliasDialog';
import { aliasError, AliasField, fullAlias } from '../fields';
import { MoveAliasDialog } from '../MoveAliasDialog';
import { useDialog } from '../useDialog';
import type { KeyProps } from '../useKey';

function AddDialog({ subject, onClose }: DialogProps) {
  const [typed, setTyped] = useState('');
  const error = aliasError(typed);
  const { client } = useSession();
  const input = { AliasName: fullAlias(typed), TargetKeyId: subject.metadata.KeyId };
  return (
    <ActionDialog
      title={`Add an alias to ${subject.name}`}
      submit="Add"
      done={`${input.AliasName} now refers to the key ${subject.metadata.KeyId}.`}
      calls={error ? [] : [{ operation: 'CreateAlias', input }]}
      blocked={error}
      applied={async () => (await listAliases(client, subject.metadata.Arn)).includes(input.AliasName)}
      onClose={onClose}
    >
      <AliasField value={typed} onChange={setTyped} error={typed && error} />
    </ActionDialog>
  );
}

const rowActions = [
  { id: 'kms:UpdateAlias', text: 'Move', Dialog: MoveAliasDialog },
  { id: 'kms:DeleteAlias', text: 'Delete', Dialog: DeleteAliasDialog },
] as const;

export function Aliases(props: KeyProps) {
  const { aliases, offers } = props.subject;
  const [dialog, open] = useDialog(props);
  const offered = rowActions.filter(({ id }) => offers(id));
  const buttons = ({ alias }: { alias: string }) => (
    <SpaceBetween direction="horizontal" size="s">
      {offered.map(({ text, Dialog }) => (
        <Button
          key={text}
          variant="inline-link"
          wrapText={false}
          ariaLabel={`${text} ${alias}`}
          onClick={() => open((own) => <Dialog {...own} alias={alias} />)}
        >
          {text}
        </Button>
      ))}
    </SpaceBetween>
  );
  const columns: TableProps.ColumnDefinition<{ alias: string }>[] = [
    { header: 'Alias', isRowHeader: true, cell: ({ alias }) => <span className="wrap">{alias}</span> },
  ];
  if (offered.length > 0) columns.push({ header: 'Actions', width: 160, cell: buttons });
  const add = offers('kms:CreateAlias') && <Button onClick={() => open(AddDialog)}>Add alias</Button>;
  return (
    <div>
      <Table
        header={
          <Header counter={aliases && `(${aliases.length})`} actions={add}>
            Aliases
          </Header>
        }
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
