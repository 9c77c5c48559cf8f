import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import type { Xml } from '../api/xml';
import { Variables } from '../apps/Created';
import { FieldGrid } from '../apps/FieldGrid';
import { createCommand, fieldError, nameField, type Field, type FormTexts } from '../apps/fields';
import type { Plan } from '../apps/plan';
import { PlanForm } from '../apps/PlanForm';
import type { Source } from '../apps/suggestions';
import { listEntities } from '../iam/api';
import { pathOf, teamEntity, teamName } from '../iam/layout';
import { useSession } from '../session/context';
import { href, navigate, useQuery } from '../shell/router';
import { Page } from '../ui/Page';
import { AccountRights } from './AccountRights';
import { adminPolicy, listAdministrators } from './administrators';
import { auditorPolicy, planPerson } from './plans';

const teams: Source = {
  needs: 'iam:ListRoles',
  find: async (client, _, signal) =>
    (await listEntities(client, 'Role', signal, pathOf('team'))).map(({ name }) => teamName(name)),
  async marks(client, signal) {
    const administrators = await listAdministrators(client, signal);
    return (team) => (administrators?.includes(teamEntity(team).toLowerCase()) ? 'Administrators' : undefined);
  },
};

const fields: Field[] = [
  nameField(),
  {
    flag: 'team',
    label: 'Teams',
    hint: 'They get the rights of all of these.',
    pattern: nameField().pattern,
    source: teams,
  },
];

function created(plan: Plan, output: Xml) {
  const advice = `Hand these variables over privately. With them, ${plan.name} can sign in here, or run kmsd login ${location.origin}.`;
  return (
    <Container header={<Header description={advice}>{plan.name} is created</Header>}>
      <SpaceBetween size="m">
        <Alert>The secret access key is shown only this once. To get another, run kmsd user rotate.</Alert>
        <Variables plan={plan} output={output} />
        <Button onClick={() => navigate(href('/users'))}>Done</Button>
      </SpaceBetween>
    </Container>
  );
}

export default function CreatePersonPage() {
  const session = useSession();
  const [query] = useQuery();
  const [form, setForm] = useState<FormTexts>({ team: `${query.get('team') ?? ''} ` });
  const noRights = form.team?.trim() || form.policy ? undefined : 'Choose a team, or rights in the whole account.';
  const flags = { admin: form.policy === adminPolicy, auditor: form.policy === auditorPolicy };
  const invitation = {
    title: 'Or invite them',
    description:
      'This is safer than a permanent key. An invitation works once, and gives them a key that nobody else has seen and that they can replace.',
    command: createCommand('user', fields, noRights ? { ...form, team: 'TEAM' } : form, { ...flags, invite: true }),
  };
  return (
    <Page
      title="Add a person"
      parents={[{ text: 'People', href: href('/users') }]}
      description="They get an IAM user and a permanent access key. For single sign-on, add their group to a team instead."
    >
      <PlanForm
        noun="user"
        command={createCommand('user', fields, form, flags)}
        alternative={invitation}
        blocked={fieldError(fields, form) ?? noRights}
        prepare={() => planPerson(session, form)}
        created={created}
      >
        <FieldGrid fields={fields} form={form} onChange={setForm} />
        <AccountRights form={form} onChange={setForm} />
      </PlanForm>
    </Page>
  );
}
