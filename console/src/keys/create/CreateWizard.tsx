import SpaceBetween from '@cloudscape-design/components/space-between';
import Wizard, { type WizardProps } from '@cloudscape-design/components/wizard';
import { useState, type ReactNode } from 'react';
import { useSession, type Session } from '../../session/context';
import { findPrefixes, outsidePrefix } from '../../session/useOwnsPrefix';
import { navigate } from '../../shell/router';
import { Reveal } from '../../ui/Reveal';
import { useAction } from '../../ui/useAction';
import { allowedActions } from '../api';
import { aliasError, daysError, descriptionError, fullAlias, rotationPeriods, tagsError } from '../fields';
import { listKeys } from '../inventory';
import { keysCrumb } from '../links';
import { willRotate, type StepProps } from './plan';
import { ReviewStep } from './ReviewStep';
import { AccessStep, NameStep, TypeStep } from './steps';

const nameStep = 1;

interface Props extends StepProps {
  running: boolean;
  /** Is set once it is too late to cancel. */
  writing: boolean;
  /** Why the last attempt failed. */
  failure: ReactNode;
  /** Lets the user insist on a policy that was refused. */
  override: ReactNode;
  /** Is called when the user asks for another step. */
  onMove: () => void;
  onSubmit: () => void;
}

/** Returns why CreateAlias would fail, as far as that can be known before the key exists. */
async function aliasObstacle(
  { client, identity, region }: Session,
  alias: string,
  asMember?: boolean,
): Promise<string | undefined> {
  if (!alias) return `Enter a name under a prefix that your team owns. ${findPrefixes}`;
  const resource = `arn:aws:kms:${region}:${identity.account}:${alias}`;
  const allowed = await allowedActions(client, [{ action: 'kms:CreateAlias', resource }, { action: 'kms:ListKeys' }]);
  if (!allowed.has('kms:CreateAlias'))
    return asMember ? outsidePrefix : 'You lack kms:CreateAlias for this alias. Choose another, or leave it empty.';
  const found = allowed.has('kms:ListKeys') ? await listKeys(client, { search: alias, sort: 'alias' }) : undefined;
  return found?.keys.some(({ aliases }) => aliases?.includes(alias))
    ? 'Another key in this Region has this alias.'
    : undefined;
}

export function CreateWizard({ plan, change, running, writing, failure, override, onMove, onSubmit }: Props) {
  const session = useSession();
  const [step, setStep] = useState(0);
  const [obstacle, setObstacle] = useState<{ alias: string; message?: string }>();
  const [refusal, setRefusal] = useState<object>();
  const alias = plan.alias.trim() && fullAlias(plan.alias);
  const malformed = alias ? aliasError(plan.alias) : undefined;
  const errors = [
    willRotate(plan) && daysError(plan.rotationDays, rotationPeriods),
    malformed ?? descriptionError(plan.description) ?? tagsError(plan.tags),
  ];

  const move = useAction(async (wanted: number) => {
    onMove();
    const invalid = errors.slice(0, wanted).findIndex(Boolean);
    const leavesName = invalid < 0 && (alias !== '' || plan.asMember) && step <= nameStep && wanted > nameStep;
    const message = leavesName ? await aliasObstacle(session, alias, plan.asMember).catch(() => undefined) : undefined;
    setObstacle({ alias, message });
    setRefusal(invalid >= 0 || message ? {} : undefined);
    if (invalid >= 0) setStep(invalid);
    else setStep(message ? nameStep : wanted);
  });
  const aliasProblem = malformed ?? (obstacle?.alias === alias ? obstacle.message : undefined);
  const props = { plan, change };
  const steps: WizardProps.Step[] = [
    { title: 'Choose the type', content: <TypeStep {...props} /> },
    { title: 'Name the key', content: <NameStep {...props} aliasError={aliasProblem} /> },
    ...(plan.asMember
      ? []
      : [{ title: 'Choose who has access', isOptional: true, content: <AccessStep {...props} /> }]),
    {
      title: 'Review and create',
      content: (
        <SpaceBetween size="l">
          <ReviewStep {...props} />
          {failure}
          {override}
        </SpaceBetween>
      ),
    },
  ];
  return (
    <Reveal cause={refusal} selector='[aria-invalid="true"]'>
      <Wizard
        steps={steps}
        activeStepIndex={step}
        submitButtonText="Create key"
        isLoadingNextStep={running || move.running}
        onNavigate={({ detail }) => {
          if (!running) move.run(detail.requestedStepIndex);
        }}
        onCancel={() => {
          if (!writing) navigate(keysCrumb().href);
        }}
        onSubmit={onSubmit}
      />
    </Reveal>
  );
}
