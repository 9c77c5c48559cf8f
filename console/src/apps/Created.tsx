import Alert from '@cloudscape-design/components/alert';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import type { Xml } from '../api/xml';
import type { Trust } from '../api/admin.gen';
import { useSession } from '../session/context';
import { shellQuote } from '../ui/cli';
import { Code } from '../ui/Code';
import { ResourceLink } from '../ui/ResourceLink';
import type { Plan } from './plan';
import { Refusals } from './Refusals';

function tokenSource({ subject, audience }: Trust): Record<string, string> {
  if (subject.startsWith('repo:')) return { KMSD_GITHUB_AUDIENCE: audience };
  const isPod = subject.startsWith('system:serviceaccount:');
  return { AWS_WEB_IDENTITY_TOKEN_FILE: isPod ? '/var/run/secrets/kms/token' : '/tmp/kms-token' };
}

function variablesOf({ arn, trust }: Plan, key: Xml, region: string): string {
  const credential: Record<string, string> = trust
    ? {
        AWS_ROLE_ARN: arn,
        ...tokenSource(trust),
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
export function Variables({ plan, output }: { plan: Plan; output: Xml }) {
  const { region } = useSession();
  return (
    <div translate="no">
      <Code text={variablesOf(plan, output.child('AccessKey'), region)} label="Variables" />
    </div>
  );
}

export function Created({ plan, output }: { plan: Plan; output: Xml }) {
  const advice =
    'Set these variables for the application. If the cluster uses its own CA, also set AWS_CA_BUNDLE (for Node.js, NODE_EXTRA_CA_CERTS) to a file with the output of kmsd ca.';
  return (
    <Container header={<Header description={advice}>{plan.name} is created</Header>}>
      <SpaceBetween size="m">
        {!plan.trust && (
          <Alert>The secret access key is shown only this once. To get another, run kmsd app rotate.</Alert>
        )}
        <Variables plan={plan} output={output} />
        <Refusals plan={plan} />
        <ResourceLink arn={plan.arn} text={`Open its ${plan.trust ? 'role' : 'user'}`} />
      </SpaceBetween>
    </Container>
  );
}
