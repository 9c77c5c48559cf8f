import Checkbox from '@cloudscape-design/components/checkbox';
import ColumnLayout from '@cloudscape-design/components/column-layout';
import { useState } from 'react';
import { useSession } from '../session/context';
import { href } from '../shell/router';
import { Choice } from '../ui/Choice';
import { Page } from '../ui/Page';
import { Created } from './Created';
import { FieldGrid } from './FieldGrid';
import { createCommand, fieldError, nameField, rightsError, rightsFields, type FormTexts } from './fields';
import { planApp } from './plan';
import { PlanForm } from './PlanForm';
import { lacksBranch, workloadError, workloadFields, workloads } from './workloads';

const common = [nameField(), ...rightsFields];

export default function CreateAppPage() {
  const session = useSession();
  const [form, setForm] = useState<FormTexts>({ audience: location.hostname });
  const fields = [...common, ...workloadFields(form)];
  const { region } = session;
  const anyBranch = lacksBranch(form) && Boolean(form['any-branch']);
  const forTeam = {
    title: 'Or let a team run it',
    description: 'The members then issue and revoke its access keys themselves, and so gain its rights.',
    command: createCommand('app', fields, form, { 'no-rights': Boolean(rightsError(form)), team: 'TEAM', region }),
  };
  return (
    <Page
      title="Give an application access"
      parents={[{ text: 'Applications', href: href('/applications') }]}
      description="It gets its own user or role, which may use what you name here and nothing else."
    >
      <PlanForm
        noun="application"
        command={createCommand('app', fields, form, { 'any-branch': anyBranch, region })}
        alternative={form.workload ? undefined : forTeam}
        blocked={fieldError(fields, form) ?? workloadError(form) ?? rightsError(form)}
        prepare={() => planApp(session, form)}
        created={(plan, output) => <Created plan={plan} output={output} />}
      >
        <FieldGrid fields={common} form={form} onChange={setForm} />
        <ColumnLayout columns={2}>
          <Choice
            label="It runs as"
            options={workloads}
            value={form.workload ?? ''}
            onChange={(workload) => setForm({ ...form, workload })}
          />
        </ColumnLayout>
        {Boolean(form.workload) && <FieldGrid fields={workloadFields(form)} form={form} onChange={setForm} />}
        {lacksBranch(form) && (
          <Checkbox
            checked={anyBranch}
            description="That includes pull requests, unless the environment's protection rules at GitHub refuse them."
            onChange={({ detail }) => setForm({ ...form, 'any-branch': detail.checked ? 'yes' : '' })}
          >
            Admit every branch
          </Checkbox>
        )}
      </PlanForm>
    </Page>
  );
}
