import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import Header from '@cloudscape-design/components/header';
import Pagination from '@cloudscape-design/components/pagination';
import { useCallback, useState } from 'react';
import { Lines } from '../../policy/Lines';
import { PrincipalName } from '../../policy/PrincipalName';
import { useSession } from '../../session/context';
import { Empty } from '../../ui/Empty';
import { ErrorAlert } from '../../ui/ErrorAlert';
import { formatDate } from '../../ui/format';
import { Table, type TableProps } from '../../ui/Table';
import { ActionDialog, type DialogProps } from '../ActionDialog';
import { Commands } from '../Commands';
import { useDialog } from '../useDialog';
import type { KeyProps } from '../useKey';
import { usePage } from '../usePage';
import { GrantFilter, grantFilter } from './GrantFilter';

interface Grant {
  GrantId: string;
  Name?: string;
  CreationDate: number;
  GranteePrincipal?: string;
  GranteeServicePrincipal?: string;
  Operations: string[];
  Constraints?: {
    EncryptionContextSubset?: Record<string, string>;
    EncryptionContextEquals?: Record<string, string>;
    SourceArn?: string;
  };
}

const grantee = (grant: Grant) => grant.GranteePrincipal ?? grant.GranteeServicePrincipal ?? '';
const shortId = ({ GrantId }: Grant) => `${GrantId.slice(0, 12)}…`;
const grantName = (grant: Grant) => grant.Name || shortId(grant);

function constraints({ Constraints = {} }: Grant): string[] {
  const { EncryptionContextSubset: subset, EncryptionContextEquals: equals, SourceArn } = Constraints;
  const pairs = (context: object) =>
    Object.entries(context)
      .map((pair) => pair.join('='))
      .join(', ');
  return [
    subset && `Encryption context includes ${pairs(subset)}`,
    equals && `Encryption context is ${pairs(equals) || 'empty'}`,
    SourceArn && `Source is ${SourceArn}`,
  ].filter((text) => typeof text === 'string');
}

const columns: TableProps.ColumnDefinition<Grant>[] = [
  {
    header: 'Grant',
    isRowHeader: true,
    minWidth: 150,
    cell: (grant) => (
      <span className="wrap" title={grant.GrantId}>
        {grantName(grant)}
        {grant.Name && (
          <Box variant="small" display="block">
            {shortId(grant)}
          </Box>
        )}
      </span>
    ),
  },
  { header: 'Grantee', minWidth: 170, cell: (grant) => <PrincipalName arn={grantee(grant)} /> },
  { header: 'Operations', cell: ({ Operations }) => Operations.join(', ') },
  { header: 'Only if', minWidth: 200, cell: (grant) => <Lines items={constraints(grant)} /> },
  { header: 'Created', minWidth: 130, cell: ({ CreationDate }) => formatDate(CreationDate) },
];

function RevokeDialog({ subject, grant, onClose }: DialogProps & { grant: Grant }) {
  const calls = [{ operation: 'RevokeGrant', input: { KeyId: subject.metadata.KeyId, GrantId: grant.GrantId } }];
  return (
    <ActionDialog
      title={`Revoke grant ${grantName(grant)}?`}
      submit="Revoke"
      done={`The grant ${grantName(grant)} of ${subject.name} is revoked.`}
      calls={calls}
      onClose={onClose}
    >
      <PrincipalName arn={grantee(grant)} />
      <div>The grantee loses {grant.Operations.join(', ')} at once, unless a policy or another grant allows it.</div>
    </ActionDialog>
  );
}

export function GrantsTab({ subject }: KeyProps) {
  const { client } = useSession();
  const { KeyId, Arn } = subject.metadata;
  const [wantedPage, setPage] = useState(1);
  const [wanted, setWanted] = useState<string>();
  const read = useCallback(
    async (Marker: string | undefined, signal: AbortSignal) => {
      const input = { KeyId: Arn, Limit: 25, Marker, ...grantFilter(wanted ?? '') };
      const output = await client.kms<{ Grants?: Grant[]; NextMarker?: string }>('ListGrants', input, { signal });
      return { items: output.Grants ?? [], nextMarker: output.NextMarker };
    },
    [client, Arn, wanted],
  );
  const { data, error, loading, reload } = usePage(read, wantedPage);
  const page = data?.number ?? wantedPage;
  const [dialog, open] = useDialog({ subject, reload });
  const revoke = (grant: Grant) => (
    <Button
      variant="inline-link"
      wrapText={false}
      ariaLabel={`Revoke ${grantName(grant)}`}
      onClick={() => open((props) => <RevokeDialog {...props} grant={grant} />)}
    >
      Revoke
    </Button>
  );
  const pagination = (page > 1 || data?.nextMarker) && (
    <Pagination
      currentPageIndex={page}
      pagesCount={data?.nextMarker ? page + 1 : page}
      openEnd={Boolean(data?.nextMarker)}
      onChange={({ detail }) => setPage(detail.currentPageIndex)}
    />
  );
  const find = (text: string) => {
    setWanted(text);
    setPage(1);
  };
  const none = wanted ? (
    <Empty title="No grants match">Choose a role or user, or enter a whole ARN or grant ID.</Empty>
  ) : (
    <Empty title="No grants">Services and applications create grants with kms:CreateGrant.</Empty>
  );
  return (
    <Box>
      <Table
        header={<Header description="A grant allows operations in addition to the key policy.">Grants</Header>}
        ariaLabels={{ tableLabel: 'Grants' }}
        columnDefinitions={
          subject.offers('kms:RevokeGrant') ? [...columns, { header: 'Actions', cell: revoke }] : columns
        }
        items={error ? [] : (data?.items ?? [])}
        trackBy="GrantId"
        loading={loading && !data}
        loadingText="Loading grants"
        empty={error ? <ErrorAlert error={error} what="the grants" onRetry={reload} /> : none}
        filter={(wanted !== undefined || pagination) && <GrantFilter onChange={find} />}
        pagination={pagination}
        footer={<Commands calls={[{ operation: 'ListGrants', input: { KeyId, ...grantFilter(wanted ?? '') } }]} />}
      />
      {dialog}
    </Box>
  );
}
