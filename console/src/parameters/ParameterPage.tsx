import Button from '@cloudscape-design/components/button';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { hasCode } from '../api/errors';
import { PrincipalName } from '../policy/PrincipalName';
import { useSession } from '../session/context';
import { href, type PageProps } from '../shell/router';
import { ActionMenu } from '../ui/ActionMenu';
import { Loaded } from '../ui/Loaded';
import { Page } from '../ui/Page';
import { Time } from '../ui/Time';
import { useLoad } from '../ui/useLoad';
import { useModal } from '../ui/useModal';
import { DetailTabs, EventsButton, NotFound, Summary, Undescribed } from '../values/details';
import { KeyName } from '../values/KeyName';
import { ValuePanel } from '../values/Value';
import {
  fullName,
  loadParameter,
  nameOf,
  parametersCrumb,
  pathsOf,
  readCall,
  type Parameter,
  type ParameterMetadata,
} from './api';
import { DeleteDialog } from './DeleteDialog';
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
    { label: 'Changed by', value: <PrincipalName caller arn={metadata.LastModifiedUser} inline /> },
    { label: 'Expires', value: expiration(metadata) },
    { label: 'Allowed pattern', value: <span className="wrap">{metadata.AllowedPattern ?? 'Any value'}</span> },
  ];
  return <Summary items={items} arn={metadata.ARN} />;
}

/** Without the metadata a new value is not offered: it would silently get the default key. */
function Actions({ parameter, reload }: { parameter: Parameter; reload: () => void }) {
  const { arn, metadata, offers } = parameter;
  const [dialog, open] = useModal(reload);
  const update =
    metadata &&
    (() =>
      open((onClose) => <UpdateDialog metadata={metadata} readable={offers('ssm:GetParameter')} onClose={onClose} />));
  const remove = () => open((onClose) => <DeleteDialog parameter={parameter} onClose={onClose} />);
  return (
    <>
      <SpaceBetween direction="horizontal" size="xs">
        {offers('cloudtrail:LookupEvents') && <EventsButton arn={arn} />}
        {update && offers('ssm:PutParameter') && (
          <Button variant="primary" onClick={update}>
            Store a new value
          </Button>
        )}
        <ActionMenu actions={[offers('ssm:DeleteParameter') && { text: 'Delete', run: remove }]} />
      </SpaceBetween>
      {dialog}
    </>
  );
}

function tabsOf(parameter: Parameter, reload: () => void) {
  const value = <ValuePanel call={readCall(nameOf(parameter))} />;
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
      content: <HistoryTab parameter={parameter} reload={reload} />,
      needs: 'ssm:GetParameterHistory',
    },
    {
      id: 'policy',
      label: 'Policy',
      content: <PolicyTab parameter={parameter} reload={reload} />,
      needs: 'ssm:GetResourcePolicies',
    },
    { id: 'tags', label: 'Tags', content: <TagsTab parameter={parameter} />, needs: 'ssm:ListTagsForResource' },
  ].map(({ needs, ...tab }) => ({ ...tab, shown: parameter.offers(needs) }));
}

function pathCrumb(path: string) {
  return { text: path.slice(path.lastIndexOf('/') + 1), href: href('/parameters', { path }) };
}

export default function ParameterPage({ params: { name: nameOrArn = '' } }: PageProps) {
  const { client, identity, region } = useSession();
  const name = nameOrArn.replace(`arn:aws:ssm:${region}:${identity.account}:parameter/`, '');
  const state = useLoad((signal) => loadParameter(client, identity.account, name, signal), [client, identity, name]);
  const { data, reload } = state;
  // A new version remounts the tabs, so that they do not go on showing what is no longer current.
  const details = (parameter: Parameter) => (
    <SpaceBetween size="l">
      {parameter.metadata ? (
        <ParameterSummary metadata={parameter.metadata} />
      ) : (
        <Undescribed
          refusal={parameter.refusal}
          advice="To see the parameter's type and key, or to change it here, ask for ssm:DescribeParameters."
        />
      )}
      <DetailTabs key={parameter.metadata?.Version} noun="parameter" tabs={tabsOf(parameter, reload)} />
    </SpaceBetween>
  );
  return (
    <Page
      title={data?.metadata?.Name ?? fullName(name)}
      parents={[parametersCrumb(), ...pathsOf(name).map(pathCrumb)]}
      description={data?.metadata?.Description && <span className="wrap">{data.metadata.Description}</span>}
      actions={data && !state.error && <Actions parameter={data} reload={reload} />}
    >
      {hasCode(state.error, 'ParameterNotFound') ? (
        <NotFound noun="parameter" list={parametersCrumb()} />
      ) : (
        <Loaded state={state} what="the parameter">
          {details}
        </Loaded>
      )}
    </Page>
  );
}
