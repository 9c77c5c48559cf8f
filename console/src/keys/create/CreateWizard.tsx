import SpaceBetween from '@cloudscape-design/components/space-between';
import Wizard, { type WizardProps } from '@cloudscape-design/components/wizard';
import { useState, type ReactNode } from 'react';
import type { Client } from '../../api/client';
import { useSession } from '../../session/context';
import { navigate } from '../../shell/router';
import { useAction } from '../../ui/useAction';
import { aliasError, daysError, descriptionError, fullAlias, rotationPeriods, tagsError } from '../fields';
import { listKeys } from '../inventory';
import { keysCrumb } from '../links';
import { willRotate, type Offered, type StepProps } from './plan';
import { ReviewStep } from './ReviewStep';
import { AccessStep, NameStep, TypeStep } from './steps';

interface Props extends StepProps {
  offered: Offered;
  running: boolean;
  /** Why the last attempt failed. */
  failure: ReactNode;
  onSubmit: () => void;
}

/** Only saves a later error: CreateAlias decides. */
async function isTaken(client: Client, alias: string): Promise<boolean> {
  const found = await listKeys(client, { search: alias, sort: 'alias' }).catch(() => undefined);
  return found?.keys.some(({ aliases }) => aliases?.includes(alias)) ?? false;
}

export function CreateWizard({ plan, change, offered, running, failure, onSubmit }: Props) {
  const { client } = useSession();
  const [step, setStep] = useState(0);
  const [triedName, setTriedName] = useState(false);
  const [taken, setTaken] = useState<string>();
  const alias = fullAlias(plan.alias);
  const aliasProblem =
    alias === taken ? 'Another key in this Region has this alias.' : offered.alias ? aliasError(plan.alias) : undefined;
  const errors = [
    willRotate(plan) && daysError(plan.rotationDays, rotationPeriods),
    aliasProblem ?? descriptionError(plan.description) ?? tagsError(plan.tags),
  ];

  const move = useAction(async (wanted: number) => {
    if (wanted >= 2) setTriedName(true);
    const invalid = errors.slice(0, wanted).findIndex(Boolean);
    const clash =
      invalid < 0 && step < 2 && wanted >= 2 && offered.alias && offered.search && (await isTaken(client, alias));
    if (clash) setTaken(alias);
    if (invalid >= 0) setStep(invalid);
    else setStep(clash ? 1 : wanted);
  });
  const props = { plan, change, offered };
  const steps: WizardProps.Step[] = [
    { title: 'Choose the type', content: <TypeStep {...props} /> },
    { title: 'Name the key', content: <NameStep {...props} aliasError={triedName ? aliasProblem : undefined} /> },
    { title: 'Choose who has access', isOptional: true, content: <AccessStep {...props} /> },
    {
      title: 'Review and create',
      content: (
        <SpaceBetween size="l">
          <ReviewStep {...props} />
          {failure}
        </SpaceBetween>
      ),
    },
  ];
  return (
    <Wizard
      steps={steps}
      activeStepIndex={step}
      submitButtonText="Create key"
      isLoadingNextStep={running || move.running}
      onNavigate={({ detail }) => move.run(detail.requestedStepIndex)}
      onCancel={() => navigate(keysCrumb.href)}
      onSubmit={onSubmit}
    />
  );
}
