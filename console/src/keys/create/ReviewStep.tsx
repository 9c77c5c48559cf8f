import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import KeyValuePairs from '@cloudscape-design/components/key-value-pairs';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { directoryOf, prefixesOf, prefixTag } from '../../iam/ownership';
import { KeyPolicyEditor } from '../../policy/KeyPolicyEditor';
import { Lines } from '../../policy/Lines';
import { describePrincipal } from '../../policy/PrincipalName';
import { Statements } from '../../policy/Statements';
import { useSession } from '../../session/context';
import { awsCli, kmsdCli } from '../../ui/cli';
import { CliCommand } from '../../ui/CliCommand';
import { filledTags, fullAlias } from '../fields';
import { specName } from '../kinds';
import { useOwnership } from '../owner';
import { shareCommand } from '../shares/api';
import {
  createCall,
  kindOf,
  ownerTags,
  policyOf,
  setupCalls,
  shareChanges,
  willRotate,
  type Plan,
  type StepProps,
} from './plan';

/** Returns a shell script that passes the new key's ID to the later commands. */
function script(plan: Plan, account: string, region: string): string {
  const { operation, input } = createCall(plan);
  const placeholder = crypto.randomUUID();
  const create = `KEY=$(${awsCli('kms', operation, input, region)} --query KeyMetadata.KeyId --output text)`;
  const setup = setupCalls(plan, placeholder).map((call) => awsCli('kms', call.operation, call.input, region));
  const shares = shareChanges(plan, placeholder, account).map((change) => shareCommand(change, region));
  return [create, ...[...shares, ...setup].map((line) => line.replace(placeholder, '"$KEY"'))].join('\n');
}

function Policy({ plan, change }: StepProps) {
  const policy = policyOf(plan, useSession().identity.account);
  if (plan.editedPolicy === undefined) {
    const edit = <Button onClick={() => change({ editedPolicy: policy })}>Edit policy</Button>;
    return (
      <Container header={<Header actions={edit}>Key policy</Header>}>
        <Statements policy={policy} />
      </Container>
    );
  }
  return (
    <SpaceBetween size="s">
      <Alert action={<Button onClick={() => change({ editedPolicy: undefined })}>Discard edits</Button>}>
        The key's users and administrators are added to this policy after the key is created.
        {directoryOf(plan.alias) &&
          ` No team owns a key whose policy you edit here, because it gets no tag ${prefixTag}.`}
      </Alert>
      <KeyPolicyEditor kind={kindOf(plan)} value={policy} onChange={(editedPolicy) => change({ editedPolicy })} />
    </SpaceBetween>
  );
}

/** kmsd key create makes only a named key in one Region, with the default policy and only the tag of its name. */
function kmsdScript(plan: Plan, account: string, region: string): string | undefined {
  const hasTags = filledTags(plan.tags).length > 0;
  if (!plan.alias.trim() || hasTags || plan.multiRegion || plan.editedPolicy !== undefined) return undefined;
  const name = fullAlias(plan.alias);
  const usage = /^(RSA|ECC)/.test(plan.spec) && plan.type.usage !== 'SIGN_VERIFY' ? plan.type.usage : undefined;
  const create = kmsdCli(['key', 'create', name], {
    type: plan.spec,
    usage,
    description: plan.description || undefined,
    region,
  });
  const shares = shareChanges(plan, name, account).map((change) => shareCommand(change, region));
  const rotate = kmsdCli(['key', 'rotate', name], { every: `${plan.rotationDays}d`, region });
  return [create, ...shares, ...(willRotate(plan) ? [rotate] : [])].join('\n');
}

export function ReviewStep({ plan, change }: StepProps) {
  const { identity, region } = useSession();
  const own = kmsdScript(plan, identity.account, region);
  const names = (arns: string[]) => <Lines items={arns.map((arn) => describePrincipal(arn, identity.account).name)} />;
  const { owner } = useOwnership(prefixesOf([...filledTags(plan.tags), ...ownerTags(plan)]), []);
  const access = [
    {
      label: 'Tags',
      value: <Lines items={filledTags(plan.tags).map(({ TagKey, TagValue }) => `${TagKey}=${TagValue}`)} />,
    },
    { label: 'Key users', value: names(plan.holders.use) },
    { label: 'Key administrators', value: names(plan.holders.admin) },
  ];
  const items = [
    { label: 'Alias', value: <span className="wrap">{plan.alias.trim() ? fullAlias(plan.alias) : '–'}</span> },
    { label: 'Type', value: `${plan.type.label}, ${specName(plan.spec)}` },
    { label: 'Region', value: plan.multiRegion ? `${region}, multi-Region` : region },
    { label: 'Description', value: <span className="wrap">{plan.description || '–'}</span> },
    { label: 'Automatic rotation', value: willRotate(plan) ? `Every ${plan.rotationDays} days` : 'Off' },
    ...(owner ? [{ label: 'Owner', value: owner }] : []),
    ...(plan.asMember ? [] : access),
  ];
  return (
    <SpaceBetween size="l">
      <Container>
        <KeyValuePairs columns={3} items={items} />
      </Container>
      {!plan.asMember && <Policy plan={plan} change={change} />}
      <div>
        {own && <CliCommand command={own} />} <CliCommand command={script(plan, identity.account, region)} />
      </div>
    </SpaceBetween>
  );
}
