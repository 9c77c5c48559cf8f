import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import { hasCode } from '../api/errors';
import { PrincipalName } from '../policy/PrincipalName';
import { useSession } from '../session/context';
import { href, type PageProps } from '../shell/router';
import { Loaded } from '../ui/Loaded';
import { Page } from '../ui/Page';
import { Time } from '../ui/Time';
import { useLoad } from '../ui/useLoad';
import { DetailTabs, EventsButton, NotFound, Summary } from '../values/details';
import { KeyName } from '../values/KeyName';
import { ValuePanel } from '../values/Value';
import { fullName, loadParameter, nameOf, parameterCall, parametersCrumb, pathsOf } from './api';
import type { Parameter, ParameterMetadata } from './api';
import { HistoryTab } from './HistoryTab';
import { AccessTab, PolicyTab, TagsTab } from './tabs';
import { UpdateDialog } from './UpdateDialog';

function expiration({ Policies = [] }: ParameterMetadata) {
  const policy = Policies.find(({ PolicyType }) => PolicyType === 'Expiration');
  if (!policy) return 'Never';
  const { Timestamp = '' } =
    (JSON.parse(policy.PolicyText) as { Attributes?: { Timestamp?: string } }).Attributes ?? {};
  return Number.isNaN(Date.parse(Timestamp)) ? Timestamp : <Time value={Timestamp} />;
}

function ParameterSummary({ metadata }: { metadata: ParameterMetadata }) {
  const items = [
    { label: 'Type', value: metadata.Type },
    { label: 'Key', value: metadata.KeyId ? <KeyName keyId={metadata.KeyId} /> : 'None' },
    { label: 'Version', value: metadata.Version },
    { label: 'Tier', value: metadata.Tier },
    { label: 'Last change', value: <Time value={metadata.LastModifiedDate} relative /> },
    { label: 'Changed by', value: <PrincipalName arn={metadata.LastModifiedUser} inline /> },
    { label: 'Expires', value: expiration(metadata) },
    { label: 'Allowed pattern', value: <span className="wrap">{metadata.AllowedPattern ?? 'Any value'}</span> },
  ];
  return <Summary items={items} arn={metadata.ARN} />;
}

/** Without the metadata a new value is not offered: it would silently get the default key. */
function Actions({ parameter: { arn, metadata, offers }, reload }: { parameter: Parameter; reload: () => void }) {
  const [open, setOpen] = useState(false);
  const onClose = () => {
    setOpen(false);
    reload();
  };
  return (
    <>
      <SpaceBetween direction="horizontal" size="xs">
        {offers('cloudtrail:LookupEvents') && <EventsButton arn={arn} />}
        {metadata && offers('ssm:PutParameter') && <Button onClick={() => setOpen(true)}>Store a new value</Button>}
      </SpaceBetween>
      {open && metadata && <UpdateDialog metadata={metadata} onClose={onClose} />}
    </>
  );
}

function tabsOf(parameter: Parameter) {
  const value = <ValuePanel call={parameterCall('GetParameter', { Name: nameOf(parameter), WithDecryption: true })} />;
  return [
    { id: 'value', label: 'Value', content: value, needs: 'ssm:GetParameter' },
    {
      id: 'access',
      label: 'Who can read it',
      content: <AccessTab parameter={parameter} />,
      needs: 'kmsd:ExplainAccess',
    },
    {
      id: 'history',
      label: 'History',
      content: <HistoryTab parameter={parameter} />,
      needs: 'ssm:GetParameterHistory',
    },
    { id: 'policy', label: 'Policy', content: <PolicyTab parameter={parameter} />, needs: 'ssm:GetResourcePolicies' },
    { id: 'tags', label: 'Tags', content: <TagsTab parameter={parameter} />, needs: 'ssm:ListTagsForResource' },
  ].map(({ needs, ...tab }) => ({ ...tab, shown: parameter.offers(needs) }));
}

function pathCrumb(path: string) {
  return { text: path.slice(path.lastIndexOf('/') + 1), href: href('/parameters', { path }) };
}

export default function ParameterPage({ params: { name = '' } }: PageProps) {
  const { client, identity } = useSession();
  const state = useLoad((signal) => loadParameter(client, identity.account, name, signal), [client, identity, name]);
  const { data, reload } = state;
  // A new version remounts the tabs, so that they do not go on showing what is no longer current.
  const details = (parameter: Parameter) => (
    <SpaceBetween size="l">
      {parameter.metadata ? (
        <ParameterSummary metadata={parameter.metadata} />
      ) : (
        <Alert>To see the parameter's type and key, or to change it here, ask for ssm:DescribeParameters.</Alert>
      )}
      <DetailTabs key={parameter.metadata?.Version} noun="parameter" tabs={tabsOf(parameter)} />
    </SpaceBetween>
  );
  return (
    <Page
      title={data?.metadata?.Name ?? fullName(name)}
      parents={[parametersCrumb, ...pathsOf(name).map(pathCrumb)]}
      description={data?.metadata?.Description && <span className="wrap">{data.metadata.Description}</span>}
      actions={data && <Actions parameter={data} reload={reload} />}
    >
      {hasCode(state.error, 'ParameterNotFound') ? (
        <NotFound noun="parameter" list={parametersCrumb} />
      ) : (
        <Loaded state={state} what="the parameter">
          {details}
        </Loaded>
      )}
    </Page>
  );
}
