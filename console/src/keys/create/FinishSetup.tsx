import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import Form from '@cloudscape-design/components/form';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { mayHaveApplied } from '../../api/errors';
import { ErrorAlert } from '../../ui/ErrorAlert';
import { Reveal } from '../../ui/Reveal';
import { aliasError, AliasField } from '../fields';
import { keyHref } from '../links';
import { plannedLevels, type StepProps } from './plan';
import { HolderFields } from './steps';
import type { Unfinished } from './useCreation';

interface Props extends StepProps {
  unfinished: Unfinished;
  running: boolean;
  onRetry: () => void;
}

/** What is true of the key after each step, and what is true without it. */
const steps: Record<string, { done: string; failed: string }> = {
  admin: { done: 'is shared with its administrators', failed: 'The key is not shared with its administrators yet' },
  use: { done: 'is shared with its users', failed: 'The key is not shared with its users yet' },
  CreateAlias: { done: 'has its alias', failed: 'The key has no alias yet' },
  owner: { done: 'belongs to the owner of its name', failed: 'The key does not belong to the owner of its name yet' },
  EnableKeyRotation: { done: 'rotates automatically', failed: 'Automatic rotation is not on yet' },
};

function headerOf(step: string, error: Error): string | undefined {
  const texts = steps[step];
  return texts && (mayHaveApplied(error) ? `It is not known whether the key ${texts.done}` : texts.failed);
}

/** Replaces the wizard once the key exists, so that nothing on the page can create a second one. */
export function FinishSetup({ plan, change, unfinished: { keyId, failed }, running, onRetry }: Props) {
  const needsAlias = failed.some(({ step }) => step === 'CreateAlias');
  const levels = plannedLevels.filter((level) => failed.some(({ step }) => step === level));
  const invalid = needsAlias ? aliasError(plan.alias) : undefined;
  const actions = (
    <SpaceBetween direction="horizontal" size="xs">
      <Button href={keyHref(keyId)}>Go to the key</Button>
      <Button variant="primary" loading={running} disabled={Boolean(invalid)} onClick={onRetry}>
        Finish setup
      </Button>
    </SpaceBetween>
  );
  return (
    <Form actions={actions}>
      <SpaceBetween size="m">
        <Alert type="success" header="The key is created">
          Its ID is {keyId}. You can finish its setup here, or later on its page.
        </Alert>
        <Reveal cause={failed}>
          <SpaceBetween size="m">
            {failed.map(({ step, error }) => (
              <ErrorAlert key={step} error={error} header={headerOf(step, error)} />
            ))}
          </SpaceBetween>
        </Reveal>
        {levels.length > 0 && <HolderFields plan={plan} change={change} levels={levels} />}
        {needsAlias && (
          <Container>
            <AliasField value={plan.alias} error={invalid} onChange={(alias) => change({ alias })} />
          </Container>
        )}
      </SpaceBetween>
    </Form>
  );
}
