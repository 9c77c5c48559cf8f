import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import { useState } from 'react';
import { useMay } from '../../session/useMay';
import { useOwnsPrefix } from '../../session/useOwnsPrefix';
import { useLeaveGuard } from '../../shell/router';
import { Loading } from '../../ui/Loaded';
import { Page } from '../../ui/Page';
import { Reveal } from '../../ui/Reveal';
import { keysCrumb } from '../links';
import { CreateWizard } from './CreateWizard';
import { FinishSetup } from './FinishSetup';
import { defaultPlan, type Plan } from './plan';
import { useCreation } from './useCreation';

export default function CreateKeyPage() {
  const may = useMay(['kms:CreateKey']);
  const asMember = useOwnsPrefix();
  const [chosen, setPlan] = useState(defaultPlan);
  const plan = { ...chosen, asMember };
  const { run, reset, running, writing, error, failure, override, unfinished, unanswered } = useCreation(plan);
  useLeaveGuard(chosen !== defaultPlan && !writing && !unfinished && !unanswered, 'The key is not created yet.');
  const change = (changes: Partial<Plan>) => setPlan((previous) => ({ ...previous, ...changes }));
  const props = { plan, change, running };
  const submit = () => run();

  function instead() {
    if (may.loading || asMember === undefined) return <Loading what="your permissions" />;
    if (unfinished) return <FinishSetup {...props} unfinished={unfinished} onRetry={submit} />;
    if (unanswered) {
      return (
        <Reveal cause={error}>
          <div role="alert">
            <Alert
              type="warning"
              header="It is not known whether the key was created"
              action={
                <Button loading={running} onClick={submit}>
                  Retry
                </Button>
              }
            >
              {error?.message} Retrying here does not create a second key.
            </Alert>
          </div>
        </Reveal>
      );
    }
    if (may('kms:CreateKey')) return undefined;
    return (
      <Alert type="warning" header="You do not have permission to create keys">
        Ask your account's administrator for kms:CreateKey.
      </Alert>
    );
  }
  const other = instead();
  return (
    <Page title="Create key" parents={[keysCrumb()]} bare={!other}>
      {other ?? (
        <CreateWizard
          {...props}
          writing={writing}
          failure={failure}
          override={override}
          onMove={reset}
          onSubmit={submit}
        />
      )}
    </Page>
  );
}
