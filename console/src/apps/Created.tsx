import Alert from '@cloudscape-design/components/alert';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import { toError } from '../api/errors';
import type { Xml } from '../api/xml';
import { describeCall, type ParameterMetadata } from '../parameters/api';
import { explain } from '../policy/access';
import { Lines } from '../policy/Lines';
import { useSession, type Session } from '../session/context';
import { shellQuote } from '../ui/cli';
import { Code } from '../ui/Code';
import { Loaded } from '../ui/Loaded';
import { ResourceLink } from '../ui/ResourceLink';
import { useLoad } from '../ui/useLoad';
import { fillPage } from '../values/api';
import type { AppPlan } from './plan';
import { keyActions } from './policies';

const maxParameters = 25;

/** Returns a warning for each resource that another policy refuses, or that could not be checked. */
async function findRefusals({ client, identity }: Session, { arn: principal, rights }: AppPlan, signal: AbortSignal) {
  const warnings: string[] = [];
  const ask = async (resource: string, actions: string[]) => {
    for (const action of actions) {
      const { allowed, key } = await explain(client, { principal, action, resource }, signal);
      if (allowed && key?.allowed !== false) continue;
      warnings.push(`A key policy or a Deny still refuses ${action} on ${resource}.`);
      return;
    }
  };
  const askPath = async (arn: string) => {
    const Values = [arn.slice(arn.indexOf('/'))];
    const found: ParameterMetadata[] = [];
    for (const filter of [
      { Key: 'Name', Option: 'Equals', Values },
      { Key: 'Path', Option: 'Recursive', Values },
    ]) {
      const page = await fillPage<ParameterMetadata>(client, describeCall([filter]), undefined, signal);
      if (page.nextMarker) warnings.push(`Only the first ${maxParameters} parameters of ${arn} were checked.`);
      found.push(...page.items);
    }
    if (found.length === 0) warnings.push(`There is no parameter at or below ${arn} yet.`);
    for (const { ARN } of found) await ask(ARN, ['ssm:GetParameter']);
  };
  const checks = [
    ...Object.entries(rights.keys).map(([arn, kind]) => ({ arn, run: () => ask(arn, keyActions(kind)) })),
    ...rights.secrets.map((arn) => ({
      arn,
      run: () => ask(arn.replace(/-\?{6}$/, ''), ['secretsmanager:GetSecretValue']),
    })),
    ...rights.parameterPaths.map((arn) => ({ arn, run: () => askPath(arn) })),
  ];
  for (const { arn, run } of checks) {
    if (arn.split(':')[4] !== identity.account) warnings.push(`The owner of ${arn} must allow the application too.`);
    else await run().catch((error: unknown) => warnings.push(`${arn} was not checked: ${toError(error).message}`));
  }
  return warnings;
}

function variablesOf({ arn, trust }: AppPlan, key: Xml, region: string): string {
  const credential: Record<string, string> = trust
    ? {
        AWS_ROLE_ARN: arn,
        AWS_WEB_IDENTITY_TOKEN_FILE: trust.subject.startsWith('system:serviceaccount:')
          ? '/var/run/secrets/kms/token'
          : '/tmp/kms-token',
        AWS_ENDPOINT_URL_STS: location.origin, // The AWS SDK for Go would otherwise send the token to AWS.
      }
    : { AWS_ACCESS_KEY_ID: key.text('AccessKeyId'), AWS_SECRET_ACCESS_KEY: key.text('SecretAccessKey') };
  const all = { ...credential, AWS_ENDPOINT_URL: location.origin, AWS_REGION: region, AWS_DEFAULT_REGION: region };
  return Object.entries(all)
    .map(([name, value]) => `export ${name}=${shellQuote(value)}`)
    .sort()
    .join('\n');
}

/** The output is that of the plan's last call. */
export function Created({ plan, output }: { plan: AppPlan; output: Xml }) {
  const session = useSession();
  const refusals = useLoad((signal) => findRefusals(session, plan, signal), [session, plan]);
  const advice =
    'Set these variables for the application. If the cluster uses its own CA, also set AWS_CA_BUNDLE to a file with the output of kmsd ca.';
  return (
    <Container header={<Header description={advice}>{plan.name} is created</Header>}>
      <SpaceBetween size="m">
        {!plan.trust && (
          <Alert>The secret access key is shown only this once. To get another, run kmsd app rotate.</Alert>
        )}
        <div translate="no">
          <Code text={variablesOf(plan, output.child('AccessKey'), session.region)} label="Variables" />
        </div>
        <Loaded state={refusals} what="whether other policies refuse it">
          {(warnings) =>
            warnings.length > 0 ? (
              <Alert type="warning" header="Not all of its access could be confirmed">
                <Lines items={warnings} />
              </Alert>
            ) : (
              <StatusIndicator>No other policy refuses these keys and current values</StatusIndicator>
            )
          }
        </Loaded>
        <ResourceLink arn={plan.arn} text={`Open its ${plan.trust ? 'role' : 'user'}`} />
      </SpaceBetween>
    </Container>
  );
}
