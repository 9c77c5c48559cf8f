import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import FormField from '@cloudscape-design/components/form-field';
import Header from '@cloudscape-design/components/header';
import Link from '@cloudscape-design/components/link';
import Select from '@cloudscape-design/components/select';
import { useState } from 'react';
import type { Client } from '../../api/client';
import { compact, statementsOf } from '../../policy/document';
import { checkPolicy } from '../../policy/usePolicyCheck';
import { useSession } from '../../session/context';
import { Loaded } from '../../ui/Loaded';
import { Table, type TableProps } from '../../ui/Table';
import { useLoad } from '../../ui/useLoad';
import { ActionDialog, type DialogProps } from '../ActionDialog';
import { describeKey, getPolicy, relatedKeys, type KeyMetadata, type RelatedKey } from '../api';
import { keyHref } from '../links';
import { useDialog } from '../useDialog';
import type { KeyProps } from '../useKey';

function freeRegions(metadata: KeyMetadata, regions: string[]): string[] {
  return regions.filter((region) => !relatedKeys(metadata).some(({ Region }) => Region === region));
}

/** A policy keeps only the ID of a deleted principal, so the names of its statements help to tell who it was. */
function withStatements(id: string, policy: string): string {
  const names = statementsOf(policy).flatMap((each) => (each.Sid && JSON.stringify(each).includes(id) ? each.Sid : []));
  return names.length > 0 ? `${id} (in ${names.join(', ')})` : id;
}

/** Returns the key's description and policy, and the replica's policy. A new policy cannot name a deleted user or role. */
async function loadOriginal(client: Client, arn: string, signal: AbortSignal) {
  const { Description } = await describeKey(client, arn, { signal });
  const stored = await getPolicy(client, arn, signal);
  const checked = await checkPolicy(client, stored, { keyId: arn }, signal).catch(() => undefined);
  const deleted = checked?.deletedPrincipals?.map((id) => withStatements(id, stored));
  return { Description, stored, copy: checked?.policyWithoutDeleted ?? stored, deleted };
}

function ReplicateDialog({ subject: { name, metadata }, onClose }: DialogProps) {
  const { client, regions } = useSession();
  const { KeyId, Arn } = metadata;
  const [region, setRegion] = useState<string>();
  // Without a policy the replica would get the default one, which may allow more than the primary's.
  const original = useLoad((signal) => loadOriginal(client, Arn, signal), [client, Arn]);
  const { Description, stored, copy, deleted } = original.data ?? {};
  const input = region && copy && { KeyId, ReplicaRegion: region, Description, Policy: compact(copy) };
  const blocked = input ? undefined : 'Choose a Region.';
  const before = async () => {
    const samePolicy = (await getPolicy(client, Arn)) === stored;
    if (samePolicy && (await describeKey(client, Arn)).Description === Description) return;
    original.reload();
    const changed = samePolicy ? 'description' : 'key policy';
    throw new Error(`Somebody else has changed the ${changed} meanwhile. Choose Add again to copy the new one.`);
  };
  return (
    <ActionDialog
      title={`Add a replica of ${name}`}
      before={before}
      submit="Add"
      done={`The key ${name} has a replica in ${region ?? ''}.`}
      calls={input ? [{ operation: 'ReplicateKey', input }] : []}
      blocked={original.loading ? 'The console is still reading the key.' : blocked}
      onClose={onClose}
    >
      <div>The replica starts with this key's policy and description. Aliases, tags and grants are not copied.</div>
      {deleted && (
        <Alert type="warning" header="The policy names deleted users or roles">
          <span className="wrap">The replica's policy leaves them out: {deleted.join(', ')}.</span>
        </Alert>
      )}
      <Loaded state={original} what="the key policy">
        {() => (
          <FormField label="Region of the replica">
            <Select
              placeholder="Choose a Region"
              expandToViewport
              options={freeRegions(metadata, regions).map((value) => ({ value }))}
              selectedOption={region ? { value: region } : null}
              onChange={({ detail }) => setRegion(detail.selectedOption.value)}
            />
          </FormField>
        )}
      </Loaded>
    </ActionDialog>
  );
}

export function RegionsTab(props: KeyProps) {
  const { metadata, offers } = props.subject;
  const { regions } = useSession();
  const [dialog, open] = useDialog(props);
  const keys = relatedKeys(metadata);
  const link = ({ Arn, Region }: RelatedKey) =>
    Arn === metadata.Arn ? (
      `${Region} (this key)`
    ) : (
      <Link variant="primary" href={keyHref(metadata.KeyId, { region: Region, tab: 'regions' })}>
        {Region}
      </Link>
    );
  const columns: TableProps.ColumnDefinition<RelatedKey>[] = [
    { header: 'Region', isRowHeader: true, cell: link },
    { header: 'Role', cell: (key) => (key === keys[0] ? 'Primary' : 'Replica') },
    { header: 'ARN', cell: ({ Arn }) => Arn },
  ];
  const replicable =
    offers('kms:ReplicateKey') && offers('kms:GetKeyPolicy') && freeRegions(metadata, regions).length > 0;
  return (
    <div>
      <Table
        header={
          <Header
            counter={`(${keys.length})`}
            description="These keys decrypt each other's ciphertexts. They are in the same cluster, so a replica is not a backup."
            actions={replicable && <Button onClick={() => open(ReplicateDialog)}>Add replica</Button>}
          >
            Regions
          </Header>
        }
        ariaLabels={{ tableLabel: 'Regions' }}
        columnDefinitions={columns}
        items={keys}
      />
      {dialog}
    </div>
  );
}
