import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import { FieldGrid } from '../apps/FieldGrid';
import {
  createCommand,
  fieldError,
  nameField,
  rightsError,
  rightsFields,
  type Field,
  type FormTexts,
} from '../apps/fields';
import { claim } from '../apps/workloads';
import type { Plan } from '../apps/plan';
import { PlanForm } from '../apps/PlanForm';
import { Refusals } from '../apps/Refusals';
import { teamEntity } from '../iam/layout';
import { useSession } from '../session/context';
import { href } from '../shell/router';
import { ErrorAlert } from '../ui/ErrorAlert';
import { Page } from '../ui/Page';
import { useLoad } from '../ui/useLoad';
import { AccountRights } from './AccountRights';
import { loadSignOn, planTeam } from './plans';

const common = [nameField(64 - teamEntity('').length), ...rightsFields];

function groupField(issuer: string): Field {
  return {
    flag: 'group',
    label: 'Groups at the identity provider',
    hint: `One on each line, as the tokens of ${issuer} spell them.`,
    pattern: claim,
    lines: true,
  };
}

function created(plan: Plan) {
  return (
    <Container header={<Header>{plan.name} is created</Header>}>
      <SpaceBetween size="m">
        <Refusals plan={plan} />
        <SpaceBetween direction="horizontal" size="xs">
          <Button variant="primary" href={href('/users/-/create', { team: plan.name })}>
            Add a person
          </Button>
          <Button href={href('/teams')}>Done</Button>
        </SpaceBetween>
      </SpaceBetween>
    </Container>
  );
}

export default function CreateTeamPage() {
  const session = useSession();
  const [form, setForm] = useState<FormTexts>({});
  const signOn = useLoad(() => loadSignOn(session.identity.account), [session]);
  const fields = signOn.data ? [...common, groupField(signOn.data.issuer)] : common;
  const flags = { policy: form.policy || undefined, region: session.region };
  const owning = {
    title: 'Or let the team own a prefix',
    description:
      'Its members then create and delete their own keys, secrets and parameters, under a prefix such as prod/pay/.',
    command: createCommand('team', fields, form, { own: 'PREFIX/', ...flags }),
  };
  return (
    <Page
      title="Create a team"
      parents={[{ text: 'Teams', href: href('/teams') }]}
      description="Its members may use what you name here. They can also list the names of what they cannot use."
    >
      <PlanForm
        noun="team"
        command={createCommand('team', fields, form, flags)}
        alternative={owning}
        blocked={fieldError(fields, form) ?? (form.policy ? undefined : rightsError(form))}
        prepare={() => planTeam(session, form, signOn.data)}
        created={created}
      >
        <FieldGrid fields={fields} form={form} onChange={setForm} />
        <AccountRights form={form} onChange={setForm} />
        {signOn.error && <ErrorAlert error={signOn.error} what="the single sign-on settings" onRetry={signOn.reload} />}
      </PlanForm>
    </Page>
  );
}
