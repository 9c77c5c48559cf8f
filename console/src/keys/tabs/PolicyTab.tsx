import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import SegmentedControl from '@cloudscape-design/components/segmented-control';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import { formatPolicy } from '../../policy/document';
import { Statements } from '../../policy/Statements';
import { useSession } from '../../session/context';
import { Code } from '../../ui/Code';
import { Loaded } from '../../ui/Loaded';
import { useLoad } from '../../ui/useLoad';
import { getPolicy } from '../api';
import { Commands } from '../Commands';
import { editPolicyHref } from '../links';
import { listShares } from '../shares/api';
import type { KeyProps } from '../useKey';

const views = [
  { id: 'table', text: 'Table' },
  { id: 'json', text: 'JSON' },
];

export function PolicyTab({ subject: { metadata, offers, sharesOnlyWithApps } }: KeyProps) {
  const { client } = useSession();
  const [view, setView] = useState('table');
  const policy = useLoad((signal) => getPolicy(client, metadata.Arn, signal), [client, metadata.Arn]);
  const hasTeams = policy.data?.includes('kmsd:PrincipalGroupIds');
  const shared = useLoad(
    async (signal) => (hasTeams ? listShares(client, metadata.Arn, signal) : undefined),
    [client, metadata.Arn, hasTeams],
  );
  const teams = new Map(shared.data?.shares?.map(({ groupId, name }) => [groupId, name]));
  const actions = (
    <SpaceBetween direction="horizontal" size="xs">
      <SegmentedControl
        label="View"
        options={views}
        selectedId={view}
        onChange={({ detail }) => setView(detail.selectedId)}
      />
      {offers('kms:PutKeyPolicy') && !sharesOnlyWithApps && (
        <Button href={editPolicyHref(metadata.KeyId)}>Edit policy</Button>
      )}
    </SpaceBetween>
  );
  return (
    <Container
      header={
        <Header
          actions={actions}
          description="A statement that allows an account lets the IAM policies of that account decide."
        >
          Key policy
        </Header>
      }
      footer={
        <Commands calls={[{ operation: 'GetKeyPolicy', input: { KeyId: metadata.KeyId, PolicyName: 'default' } }]} />
      }
    >
      <Loaded state={policy} what="the key policy">
        {(text) =>
          view === 'table' ? (
            <Statements policy={text} teams={teams} />
          ) : (
            <Code text={formatPolicy(text)} label="Key policy" />
          )
        }
      </Loaded>
    </Container>
  );
}
