import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import Form from '@cloudscape-design/components/form';
import SpaceBetween from '@cloudscape-design/components/space-between';
import type { ReactNode } from 'react';
import { hasCode, isDenied } from '../api/errors';
import type { Call } from '../keys/api';
import { Commands } from '../keys/Commands';
import { useSession } from '../session/context';
import { useMayOnNew } from '../session/useMay';
import { navigate } from '../shell/router';
import { Empty } from '../ui/Empty';
import { FailureAlert } from '../ui/ErrorAlert';
import { Loading } from '../ui/Loaded';
import { useNotify } from '../ui/notifications';
import { Page, type Crumb } from '../ui/Page';
import { Reveal } from '../ui/Reveal';
import { useAction } from '../ui/useAction';
import { send } from './api';

interface Props {
  noun: string;
  list: Crumb;
  call: Call & Required<Pick<Call, 'service'>>;
  /** The page of what the call creates. */
  created: string;
  /** Says why the form cannot be submitted yet. */
  blocked?: string;
  /** Reports whether the user may use the name. If not, the field of the name says why. */
  checkName: () => Promise<boolean>;
  children: ReactNode;
}

/** PutParameter has no request token, so its retry after a lost response finds the name taken. */
function Failure({ noun, error, existing }: { noun: string; error: Error; existing: string }) {
  if (!hasCode(error, 'ResourceExistsException', 'ParameterAlreadyExists')) {
    return <FailureAlert error={error} header={`Creating the ${noun} failed`} />;
  }
  return (
    <Reveal cause={error}>
      <div role="alert">
        <Alert type="error" header="The name is taken" action={<Button href={existing}>Open the {noun}</Button>}>
          Choose another name, or store a new value in the existing {noun}.
        </Alert>
      </div>
    </Reveal>
  );
}

function CreateForm({ noun, list, call, created, blocked, checkName, children }: Props) {
  const { client } = useSession();
  const notify = useNotify();
  const action = useAction(async () => {
    try {
      await send(client, call);
    } catch (error) {
      if (isDenied(error) && !(await checkName())) return;
      throw error;
    }
    notify('success', `The ${noun} is created.`);
    navigate(created, { replace: true });
  });
  const actions = (
    <SpaceBetween direction="horizontal" size="xs">
      <Button variant="link" href={list.href}>
        Cancel
      </Button>
      <Button
        variant="primary"
        loading={action.running}
        disabled={Boolean(blocked)}
        disabledReason={blocked}
        onClick={() => action.run()}
      >
        Create {noun}
      </Button>
    </SpaceBetween>
  );
  return (
    <Form actions={actions}>
      <SpaceBetween size="l">
        <Container key="fields" footer={<Commands calls={[call]} />}>
          <SpaceBetween size="l">{children}</SpaceBetween>
        </Container>
        {action.error && <Failure key="error" noun={noun} error={action.error} existing={created} />}
      </SpaceBetween>
    </Form>
  );
}

export function CreatePage(props: Props) {
  const { noun, list, call } = props;
  const needed = `${call.service}:${call.operation}`;
  const may = useMayOnNew([needed]);
  const refusal = (
    <Empty title="No permission">
      To create a {noun}, ask for {needed}.
    </Empty>
  );
  return (
    <Page title={`Create ${noun}`} parents={[list]}>
      {may.loading && <Loading what="the form" />}
      {!may.loading && (may(needed) ? <CreateForm {...props} /> : refusal)}
    </Page>
  );
}
