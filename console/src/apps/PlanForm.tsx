import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import ExpandableSection from '@cloudscape-design/components/expandable-section';
import Form from '@cloudscape-design/components/form';
import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState, type ReactNode, type SubmitEvent } from 'react';
import type { Xml } from '../api/xml';
import { LabeledLists } from '../iam/LabeledLists';
import { Commands } from '../keys/Commands';
import { formatPolicy } from '../policy/document';
import { useLeaveGuard } from '../shell/router';
import { CliCommand } from '../ui/CliCommand';
import { Code } from '../ui/Code';
import { FailureAlert } from '../ui/ErrorAlert';
import { useAction } from '../ui/useAction';
import type { Plan } from './plan';
import { hasSecret, useCreation } from './useCreation';

interface Props {
  noun: string;
  /** The kmsd command that does the same. */
  command: string;
  /** What the form cannot do. It appears below the form. */
  alternative?: { title: string; description: string; command: string };
  /** Says why the form cannot be submitted yet. */
  blocked?: string;
  prepare: () => Promise<Plan>;
  /** Gets the output of the plan's last call. */
  created: (plan: Plan, output: Xml) => ReactNode;
  children: ReactNode;
}

function Summary({ plan: { summary, documents, warning } }: { plan: Plan }) {
  return (
    <SpaceBetween size="m">
      {warning && <Alert type="warning">{warning}</Alert>}
      <LabeledLists lists={summary} />
      {documents && (
        <ExpandableSection headerText="Policies">
          <SpaceBetween size="m">
            {Object.entries(documents).map(
              ([label, text]) => text && <Code key={label} text={formatPolicy(text)} label={label} />,
            )}
          </SpaceBetween>
        </ExpandableSection>
      )}
    </SpaceBetween>
  );
}

function Review({ noun, command, created, plan, onBack }: Props & { plan: Plan; onBack: () => void }) {
  const creation = useCreation(noun, plan);
  useLeaveGuard(hasSecret(creation.output), `The secret access key of ${plan.name} is shown only this once.`);
  useLeaveGuard(!creation.output, `The ${noun} ${plan.name} is not ${creation.changed ? 'complete' : 'created yet'}.`);
  if (creation.output) return created(plan, creation.output);
  const actions = (
    <SpaceBetween direction="horizontal" size="xs">
      <Button variant="link" disabled={creation.running || creation.changed} onClick={onBack}>
        Back
      </Button>
      <Button variant="primary" loading={creation.running} onClick={() => creation.run()}>
        Create {noun}
      </Button>
    </SpaceBetween>
  );
  return (
    <Form actions={actions}>
      <Container
        header={<Header description={<span className="wrap">{plan.arn}</span>}>Review the permissions</Header>}
        footer={
          <>
            <CliCommand command={command} />
            <Commands calls={plan.calls} />
          </>
        }
      >
        <SpaceBetween size="m">
          <Summary plan={plan} />
          {creation.running && creation.status && <Alert>{creation.status}</Alert>}
          {creation.failure}
        </SpaceBetween>
      </Container>
    </Form>
  );
}

/** Leads from the form of an application, user or team through a review to the result. */
export function PlanForm(props: Props) {
  const { command, alternative, blocked, prepare, children } = props;
  const [prepared, setPrepared] = useState<{ plan: Plan; command: string }>();
  const review = useAction(async () => setPrepared({ plan: await prepare(), command }));
  const [blankCommand] = useState(command);
  useLeaveGuard(!prepared && command !== blankCommand);
  if (prepared) return <Review {...props} {...prepared} onBack={() => setPrepared(undefined)} />;
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    if (!blocked) review.run();
  };
  const next = (
    <Button
      variant="primary"
      formAction="submit"
      loading={review.running}
      disabled={Boolean(blocked)}
      disabledReason={blocked}
    >
      Review
    </Button>
  );
  return (
    <SpaceBetween size="l">
      <form onSubmit={submit}>
        <Form actions={next}>
          <Container footer={<CliCommand command={command} />}>
            <SpaceBetween size="l">
              {children}
              {review.error && <FailureAlert key="error" error={review.error} header="Nothing was created" />}
            </SpaceBetween>
          </Container>
        </Form>
      </form>
      {alternative && (
        <Container header={<Header description={alternative.description}>{alternative.title}</Header>}>
          <Code text={alternative.command} label={alternative.title} />
        </Container>
      )}
    </SpaceBetween>
  );
}
