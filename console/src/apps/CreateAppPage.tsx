import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import ExpandableSection from '@cloudscape-design/components/expandable-section';
import Form from '@cloudscape-design/components/form';
import FormField from '@cloudscape-design/components/form-field';
import Header from '@cloudscape-design/components/header';
import Input from '@cloudscape-design/components/input';
import KeyValuePairs from '@cloudscape-design/components/key-value-pairs';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import type { Xml } from '../api/xml';
import { Commands } from '../keys/Commands';
import { formatPolicy } from '../policy/document';
import { Lines } from '../policy/Lines';
import { useSession } from '../session/context';
import { Choice } from '../ui/Choice';
import { CliCommand } from '../ui/CliCommand';
import { Code } from '../ui/Code';
import { ErrorAlert } from '../ui/ErrorAlert';
import { Page } from '../ui/Page';
import { useAction } from '../ui/useAction';
import { Created } from './Created';
import { appCommand, filledFields, formError, workloads, type AppForm } from './form';
import { planApp, type AppPlan } from './plan';
import { appPolicy, trustPolicy } from './policies';

function summaryOf({ rights, trust }: AppPlan) {
  const lists = {
    'May use these keys': Object.keys(rights.keys),
    'May read these secrets': rights.secrets,
    'May read the parameters at and below': rights.parameterPaths,
    'Signs in with': [trust ? `A token of ${trust.issuer} for ${trust.subject}` : 'A new access key'],
  };
  return Object.entries(lists)
    .filter(([, items]) => items.length > 0)
    .map(([label, items]) => ({ label, value: <Lines items={items} /> }));
}

function Review({ plan, command, onBack }: { plan: AppPlan; command: string; onBack: () => void }) {
  const { client, identity } = useSession();
  const [invocationId] = useState(() => crypto.randomUUID());
  const [outputs, setOutputs] = useState<Xml[]>([]);
  const create = useAction(async () => {
    for (const { operation, input } of plan.calls.slice(outputs.length)) {
      const output = await client.query('iam', operation, input, { invocationId });
      setOutputs((earlier) => [...earlier, output]);
    }
  });
  const last = outputs[plan.calls.length - 1];
  if (last) return <Created plan={plan} output={last} />;
  const actions = (
    <SpaceBetween direction="horizontal" size="xs">
      <Button variant="link" disabled={create.running || outputs.length > 0} onClick={onBack}>
        Back
      </Button>
      <Button variant="primary" loading={create.running} onClick={() => create.run()}>
        Create application
      </Button>
    </SpaceBetween>
  );
  return (
    <Form actions={actions}>
      <Container
        header={<Header description={<span className="wrap">{plan.arn}</span>}>Review its permissions</Header>}
        footer={
          <>
            <CliCommand command={command} />
            <Commands calls={plan.calls} />
          </>
        }
      >
        <SpaceBetween size="m">
          <KeyValuePairs items={summaryOf(plan)} />
          <ExpandableSection headerText="Policies">
            <SpaceBetween size="m">
              {' '}
              <Code text={formatPolicy(appPolicy(plan.rights))} label="Policy" />
              {plan.trust && (
                <Code text={formatPolicy(trustPolicy(plan.trust, identity.account))} label="Trust policy" />
              )}
            </SpaceBetween>
          </ExpandableSection>
          {create.error && (
            <ErrorAlert
              error={create.error}
              header="The application is not complete. Try again, or run the kmsd command"
            />
          )}
        </SpaceBetween>
      </Container>
    </Form>
  );
}

export default function CreateAppPage() {
  const session = useSession();
  const [form, setForm] = useState<AppForm>({ audience: location.hostname });
  const [plan, setPlan] = useState<AppPlan>();
  const review = useAction(async () => setPlan(await planApp(session, form)));
  const [blocked, command] = [formError(form), appCommand(form, session.region)];
  const inputs = (forRole: boolean) =>
    filledFields(form)
      .filter(({ only }) => Boolean(only) === forRole)
      .map(({ flag, label, hint, valid }) => (
        <FormField
          key={flag}
          label={label}
          constraintText={hint}
          errorText={form[flag] && !valid && 'This does not have the expected form.'}
        >
          <Input
            value={form[flag] ?? ''}
            readOnly={review.running}
            spellcheck={false}
            autoComplete={false}
            onChange={({ detail }) => setForm({ ...form, [flag]: detail.value })}
          />
        </FormField>
      ));
  const next = (
    <Button
      variant="primary"
      loading={review.running}
      disabled={Boolean(blocked)}
      disabledReason={blocked}
      onClick={() => review.run()}
    >
      Review
    </Button>
  );
  return (
    <Page
      title="Give an application access"
      description="It gets its own user or role, which may use what you name here and nothing else."
    >
      {plan ? (
        <Review plan={plan} command={command} onBack={() => setPlan(undefined)} />
      ) : (
        <Form actions={next}>
          <Container footer={<CliCommand command={command} />}>
            <SpaceBetween size="l">
              {inputs(false)}
              <div key="workload" style={{ maxWidth: 480 }}>
                <Choice
                  label="It runs as"
                  options={workloads}
                  value={form.workload ?? ''}
                  onChange={(workload) => setForm({ ...form, workload })}
                />
              </div>
              {inputs(true)}
              {review.error && <ErrorAlert key="error" error={review.error} header="Nothing was created" />}
            </SpaceBetween>
          </Container>
        </Form>
      )}
    </Page>
  );
}
