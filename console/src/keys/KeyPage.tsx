import SpaceBetween from '@cloudscape-design/components/space-between';
import Tabs from '@cloudscape-design/components/tabs';
import type { ComponentType } from 'react';
import { useQuery, type PageProps } from '../shell/router';
import { Page } from '../ui/Page';
import { KeyActions } from './KeyActions';
import { KeySummary } from './KeySummary';
import { hasPublicKey, rotates } from './kinds';
import { keysCrumb } from './links';
import { LoadedKey } from './LoadedKey';
import { AccessTab } from './tabs/AccessTab';
import { DependentsTab } from './tabs/DependentsTab';
import { GrantsTab } from './tabs/GrantsTab';
import { NamesTab } from './tabs/NamesTab';
import { PolicyTab } from './tabs/PolicyTab';
import { PublicKeyTab } from './tabs/PublicKeyTab';
import { RegionsTab } from './tabs/RegionsTab';
import { RotationTab } from './tabs/RotationTab';
import { UseTab } from './tabs/UseTab';
import { isChanging, useKey, type Key, type KeyProps } from './useKey';

interface Tab {
  id: string;
  label: string;
  Content: ComponentType<KeyProps>;
  shown: (key: Key) => boolean;
}

const tabs: Tab[] = [
  { id: 'use', label: 'Use', Content: UseTab, shown: ({ offers }) => offers('cloudtrail:LookupEvents') },
  {
    id: 'dependents',
    label: 'What depends on it',
    Content: DependentsTab,
    shown: ({ metadata }) => metadata.KeySpec === 'SYMMETRIC_DEFAULT',
  },
  {
    id: 'access',
    label: 'Who can use it',
    Content: AccessTab,
    shown: ({ offers }) => offers('kmsd:ExplainAccess') || offers('kms:GetKeyPolicy'),
  },
  { id: 'policy', label: 'Policy', Content: PolicyTab, shown: ({ offers }) => offers('kms:GetKeyPolicy') },
  { id: 'grants', label: 'Grants', Content: GrantsTab, shown: ({ offers }) => offers('kms:ListGrants') },
  { id: 'names', label: 'Aliases and tags', Content: NamesTab, shown: () => true },
  { id: 'rotation', label: 'Rotation', Content: RotationTab, shown: ({ metadata }) => rotates(metadata) },
  {
    id: 'regions',
    label: 'Regions',
    Content: RegionsTab,
    shown: ({ metadata }) => Boolean(metadata.MultiRegionConfiguration),
  },
  {
    id: 'public-key',
    label: 'Public key',
    Content: PublicKeyTab,
    shown: ({ metadata, offers }) => hasPublicKey(metadata) && offers('kms:GetPublicKey'),
  },
];

function KeyTabs(props: KeyProps) {
  const [query, setQuery] = useQuery();
  const offered = tabs.filter(({ shown }) => shown(props.subject));
  const active = offered.find(({ id }) => id === query.get('tab')) ?? offered[0];
  return (
    <Tabs
      ariaLabel="Details of the key"
      tabs={offered.map(({ id, label, Content }) => ({ id, label, content: <Content {...props} /> }))}
      activeTabId={active?.id}
      onChange={({ detail }) => setQuery({ tab: detail.activeTabId })}
    />
  );
}

export default function KeyPage({ params: { keyId = '' } }: PageProps) {
  const state = useKey(keyId);
  const { data, loading, reload } = state;
  // A dialog may have changed the state, which must not be shown as it was. Polling does not make it uncertain.
  const reloading = loading && data !== undefined && !isChanging(data);
  return (
    <Page
      title={data?.name ?? 'Key'}
      parents={[keysCrumb()]}
      description={data?.metadata.Description && <span className="wrap">{data.metadata.Description}</span>}
      actions={data && <KeyActions subject={data} reload={reload} reloading={reloading} />}
    >
      <LoadedKey state={state}>
        {(key) => (
          <SpaceBetween size="l">
            <KeySummary subject={key} reloading={reloading} />
            <KeyTabs subject={key} reload={reload} />
          </SpaceBetween>
        )}
      </LoadedKey>
    </Page>
  );
}
