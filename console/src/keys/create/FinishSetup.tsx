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

const goals: Record<string, string> = {
  admin: 'is shared with its administrators',
  use: 'is shared with its users',
  CreateAlias: 'has its alias',
  EnableKeyRotation: 'rotates automatically',
};

const failures: Record<string, string> = {
  admin: 'The key is not shared with its administrators yet',
  use: 'The key is not shared with its users yet',
  CreateAlias: 'The key has no alias yet',
  EnableKeyRotation: 'Automatic rotation is not on yet',
};

function headerOf(step: string, error: Error): string | undefined {
  return mayHaveApplied(error) ? `It is not known whether the key ${goals[step] ?? ''}` : failures[step];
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
