import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import Form from '@cloudscape-design/components/form';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState, type ReactNode } from 'react';
import { hasCode, isDenied } from '../api/errors';
import type { Call } from '../keys/api';
import { Commands } from '../keys/Commands';
import { useSession } from '../session/context';
import { useMayOnNew } from '../session/useMay';
import { navigate, useLeaveGuard } from '../shell/router';
import { Empty } from '../ui/Empty';
import { Inert } from '../ui/Inert';
import { Loading } from '../ui/Loaded';
import { useNotify } from '../ui/notifications';
import { Page, type Crumb } from '../ui/Page';
import { Reveal } from '../ui/Reveal';
import { useWrites, type Write } from '../ui/useWrites';

interface Props {
  noun: string;
  name: string;
  list: Crumb;
  call: Call & { service: 'secretsmanager' | 'ssm' };
  /** The page of what the call creates. */
  created: string;
  /** Says why the form cannot be submitted yet. */
  blocked?: string;
  /** Reports whether the user may use the name. If not, the field of the name says why. */
  checkName: () => Promise<boolean>;
  children: ReactNode;
}

interface TakenProps {
  noun: string;
  error: Error;
  existing: string;
  /** Is set if an earlier attempt with other input got no answer. */
  maybeOwn: boolean;
}

function Taken({ noun, error, existing, maybeOwn }: TakenProps) {
  return (
    <Reveal cause={error}>
      <div role="alert">
        <Alert
          type={maybeOwn ? 'warning' : 'error'}
          header={maybeOwn ? `It is not known whether your ${noun} was created` : 'The name is taken'}
          action={<Button href={existing}>Open the {noun}</Button>}
        >
          {maybeOwn
            ? `A ${noun} has this name now. An attempt that got no answer may have created it.`
            : `Choose another name, or store a new value in the existing ${noun}.`}
        </Alert>
      </div>
    </Reveal>
  );
}

function CreateForm({ noun, name, list, call, created, blocked, checkName, children }: Props) {
  const { client } = useSession();
  const notify = useNotify();
  const [edited, setEdited] = useState(false);
  useLeaveGuard(edited);
  const create = async (write: Write, isShown: () => boolean) => {
    const { service, operation, input } = call;
    try {
      await write(operation, (invocationId) => client.json(service, operation, input, { invocationId }));
    } catch (error) {
      if (isDenied(error) && isShown() && !(await checkName())) return;
      throw error;
    }
    notify('success', <span className="wrap">{`The ${noun} ${name} is created.`}</span>);
    if (isShown()) navigate(created, { replace: true });
  };
  const action = useWrites(create, { title: `Create ${name}`, refused: `Creating the ${noun} failed` });
  const taken = hasCode(action.error, 'ResourceExistsException', 'ParameterAlreadyExists') && action.error;
  const actions = (
    <SpaceBetween direction="horizontal" size="xs">
      <Button variant="link" disabled={action.writing} onClick={() => navigate(list.href)}>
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
          <Inert active={action.running}>
            <div onInput={() => setEdited(true)}>
              <SpaceBetween size="l">{children}</SpaceBetween>
            </div>
          </Inert>
        </Container>
        {taken ? (
          <Taken key="taken" noun={noun} error={taken} existing={created} maybeOwn={action.changed} />
        ) : (
          action.failure
        )}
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
