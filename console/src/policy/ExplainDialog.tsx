import Alert from '@cloudscape-design/components/alert';
import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import FormField from '@cloudscape-design/components/form-field';
import Input from '@cloudscape-design/components/input';
import Modal from '@cloudscape-design/components/modal';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState, type ReactNode } from 'react';
import type { AllowedPrincipal, ExplainRequest } from '../api/admin.gen';
import { useSession } from '../session/context';
import { Code } from '../ui/Code';
import { Loaded } from '../ui/Loaded';
import { Reveal } from '../ui/Reveal';
import { useLoad } from '../ui/useLoad';
import { explain, policyName, statementName } from './access';
import { Decision } from './Decision';
import { statementsOf } from './document';
import { describePrincipal } from './PrincipalName';

type Context = NonNullable<ExplainRequest['context']>;

/** Asks for the values of the condition keys that only a real request has. */
function ContextForm({ keys, onSubmit }: { keys: string[]; onSubmit: (context: Context) => void }) {
  const [values, setValues] = useState<Record<string, string>>({});
  const filled = Object.entries(values).filter(([, value]) => value !== '');
  return (
    <SpaceBetween size="s">
      <Box variant="h3">Try the values of a request</Box>
      {keys.map((key) => (
        <FormField key={key} label={key}>
          <Input value={values[key] ?? ''} onChange={({ detail }) => setValues({ ...values, [key]: detail.value })} />
        </FormField>
      ))}
      <Button onClick={() => onSubmit(Object.fromEntries(filled.map(([key, value]) => [key, [value]])))}>
        Evaluate again
      </Button>
    </SpaceBetween>
  );
}

function Answer({ principal, action, resource }: ExplainRequest) {
  const { client } = useSession();
  const [tried, setTried] = useState<{ keys: string[]; context: Context }>();
  const context = tried?.context;
  const answer = useLoad(
    (signal) => explain(client, { principal, action, resource, context }, signal),
    [client, principal, action, resource, context],
  );
  const keys = [...new Set([...(tried?.keys ?? []), ...(answer.data?.absentContextKeys ?? [])])];
  return (
    <SpaceBetween size="l">
      <div key="answer" aria-live="polite">
        <Reveal cause={tried && answer.error}>
          <Loaded state={answer} what="the explanation">
            {(explanation) => <Decision explanation={explanation} />}
          </Loaded>
        </Reveal>
      </div>
      {keys.length > 0 && <ContextForm key="form" keys={keys} onSubmit={(next) => setTried({ keys, context: next })} />}
    </SpaceBetween>
  );
}

/** Another account's policies are not ours to see, so only this account's side can be shown. */
function ExternalAnswer({ allowed: { statement, grantId }, policy }: { allowed: AllowedPrincipal; policy?: string }) {
  const text = statement && policy ? statementsOf(policy)[statement.index] : undefined;
  const source = statement ? `${statementName(statement)} in ${policyName(statement)}` : `grant ${grantId ?? ''}`;
  return (
    <SpaceBetween size="m">
      <Alert header="This account allows it">
        <span className="wrap">
          It is allowed by {source}. A principal of another account also needs the permission in its own policies, which
          only that account can see.
        </span>
      </Alert>
      {text && <Code text={JSON.stringify(text, null, 2)} label="Deciding statement" />}
    </SpaceBetween>
  );
}

interface Props {
  question: ExplainRequest;
  /** The principal's entry in the list of those who are allowed, if it has one. */
  allowed?: AllowedPrincipal;
  policy?: string;
  onDismiss: () => void;
}

export function ExplainDialog({ question, allowed, policy, onDismiss }: Props): ReactNode {
  const { name } = describePrincipal(question.principal, useSession().identity.account);
  const footer = (
    <Box float="right">
      <Button onClick={onDismiss}>Done</Button>
    </Box>
  );
  return (
    <Modal
      visible
      size="large"
      header={<span className="wrap">Access of {name}</span>}
      footer={footer}
      onDismiss={onDismiss}
    >
      {allowed?.external ? <ExternalAnswer allowed={allowed} policy={policy} /> : <Answer {...question} />}
    </Modal>
  );
}
