import Container from '@cloudscape-design/components/container';
import CopyToClipboard from '@cloudscape-design/components/copy-to-clipboard';
import Header from '@cloudscape-design/components/header';
import KeyValuePairs from '@cloudscape-design/components/key-value-pairs';
import SpaceBetween from '@cloudscape-design/components/space-between';
import type { ReactNode } from 'react';
import type { Xml } from '../api/xml';
import { useSession } from '../session/context';
import { href } from '../shell/router';
import { awsCli } from '../ui/cli';
import { CliCommand } from '../ui/CliCommand';
import { Loaded } from '../ui/Loaded';
import { Page } from '../ui/Page';
import { Time } from '../ui/Time';
import { useLoad } from '../ui/useLoad';
import { entityOf, type Entity } from './api';
import { pathOf, teamName } from './layout';
import { PolicyList } from './PolicyList';
import { withAdmitted } from './rights';
import { SharedKeys } from './SharedKeys';
import { UpdateCommands } from './UpdateCommands';

interface Props {
  kind: 'User' | 'Role';
  name: string;
  actions?: ReactNode;
  /** Facts that only this kind has. */
  facts?: (xml: Xml, entity: Entity) => { label: string; value: ReactNode }[];
  /** Sections that only this kind has. */
  children: (xml: Xml, entity: Entity) => ReactNode;
}

function commonFacts(entity: Xml) {
  const isBookkeeping = (tag: Xml) => /^kmsd:(app|user|team|run-by)\b/.test(tag.text('Key'));
  const tags = entity
    .list('Tags')
    .filter((tag) => !isBookkeeping(tag))
    .map((tag) => `${tag.text('Key')} = ${tag.text('Value')}`);
  const arn = (
    <CopyToClipboard
      variant="inline"
      textToCopy={entity.text('Arn')}
      copyButtonAriaLabel="Copy the ARN"
      copySuccessText="Copied"
      copyErrorText="The browser did not allow copying"
    />
  );
  return [
    { label: 'ARN', value: arn },
    { label: 'Created', value: <Time value={entity.text('CreateDate')} /> },
    { label: 'Tags', value: <span className="wrap">{tags.join(', ') || 'None'}</span> },
  ];
}

function listOf(kind: Props['kind'], path?: string) {
  if (path === pathOf('app')) return { text: 'Applications', href: href('/applications') };
  if (kind === 'User') return { text: 'People', href: href('/users') };
  return path === pathOf('team') ? { text: 'Teams', href: href('/teams') } : { text: 'Roles', href: href('/roles') };
}

/** What the pages of a user and of a role have in common. */
export function EntityPage({ kind, name, actions, facts, children }: Props) {
  const { client } = useSession();
  const loaded = useLoad(
    async (signal) => {
      const data = (await client.query('iam', `Get${kind}`, { [`${kind}Name`]: name }, { signal })).child(kind);
      const plain = entityOf(kind, data);
      const [entity = plain] = plain.path === pathOf('team') ? await withAdmitted(client, [plain], signal) : [];
      return { data, entity };
    },
    [client, kind, name],
  );
  const { path, description } = loaded.data?.entity ?? {};
  const noun = kind.toLowerCase();
  return (
    <Page
      title={path === pathOf('team') ? teamName(name) : name}
      parents={[listOf(kind, path)]}
      description={description && <span className="wrap">{description}</span>}
      actions={actions}
    >
      <Loaded state={loaded} what={`this ${noun}`}>
        {({ data, entity }) => (
          <SpaceBetween size="l">
            <Container header={<Header>Summary</Header>}>
              <KeyValuePairs
                columns={3}
                minColumnWidth={240}
                items={[...commonFacts(data), ...(facts?.(data, entity) ?? [])]}
              />
            </Container>
            <PolicyList
              kind={kind}
              name={name}
              boundary={data.child('PermissionsBoundary').text('PermissionsBoundaryArn')}
            />
            <SharedKeys identity={data.text(`${kind}Id`)} />
            {children(data, entity)}
            <UpdateCommands entity={entity} />
          </SpaceBetween>
        )}
      </Loaded>
      <CliCommand command={awsCli('iam', `Get${kind}`, { [`${kind}Name`]: name })} />
    </Page>
  );
}
